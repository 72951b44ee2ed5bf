/** The flags of commands that read backups. Their values are `SourceOptions`. */
import { type Command, Option } from "commander";

/** Adds the flags that locate a bucket. They have the names and variables of the member's settings. */
export function addStorageFlags<C extends Command>(command: C): C {
  const endpoint = new Option(
    "--backup-s3-endpoint <URL>",
    "address of an S3-compatible service (default: AWS_ENDPOINT_URL_S3, AWS_ENDPOINT_URL, or Amazon S3)",
  );
  const region = new Option("--backup-s3-region <REGION>", "region of the bucket (default: AWS_REGION, or us-east-1)");
  return command.addOption(endpoint.env("QUORATE_BACKUP_S3_ENDPOINT")).addOption(region.env("QUORATE_BACKUP_S3_REGION"));
}

/** Adds the flags that locate a bucket and decrypt a backup. */
export function addSourceFlags<C extends Command>(command: C): C {
  return addStorageFlags(command).option("--identity <FILE>", "file with the private key for an encrypted backup, from age-keygen");
}

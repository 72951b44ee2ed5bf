/**
 * The address at which the owner of a hosted store reaches it through a platform binding. It is unreachable from the network: `.invalid`
 * never resolves (RFC 2606), and the Worker refuses requests that spoof it.
 */
const OWNER_HOST = "store.quorate.invalid";
export const OWNER_ADDRESS = `https://${OWNER_HOST}`;

/** Whether a request was sent to the owner address. Only for requests that have not come through the Worker. */
export const isOwnersUrl = (url: string): boolean => url.startsWith(`${OWNER_ADDRESS}/`);

/**
 * Whether a network request could reach an object with the owner address. The platform strips a user name from forwarded URLs, so any
 * authority that contains the host counts.
 */
export const spoofsOwnerAddress = (url: string): boolean => url.split("/", 3)[2]?.toLowerCase().includes(OWNER_HOST) === true;

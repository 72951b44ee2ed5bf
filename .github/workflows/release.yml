# Publishes the tarballs that CI has tested. The job that may publish installs no dependencies.
name: Release
on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+"]
permissions:
  contents: read
jobs:
  version:
    runs-on: ubuntu-latest
    timeout-minutes: 5
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - name: Compare the packages with the tag
        run: |
          for file in package.json client/package.json; do
            if ! jq -e '"v" + .version == env.GITHUB_REF_NAME and has("repository")' "$file"; then
              echo "::error file=$file::The version must be ${GITHUB_REF_NAME#v}, and the repository must be set."
              exit 1
            fi
          done

  ci:
    needs: version
    uses: ./.github/workflows/ci.yml

  # One job for each package, so that a failed one can be repeated alone.
  publish:
    needs: ci
    strategy:
      fail-fast: false
      matrix:
        package: [quorate, quorate-client]
    runs-on: ubuntu-latest
    timeout-minutes: 10
    environment: npm
    permissions:
      id-token: write
    steps:
      - uses: actions/setup-node@v7
        with:
          node-version: 24
          # `npm stage` needs npm 11.15, which early versions of Node 24 do not include.
          check-latest: true
          package-manager-cache: false
      - uses: actions/download-artifact@v8
        with:
          name: packages
      - name: Publish
        env:
          PACKAGE: ${{ matrix.package }}
          # Only for the first release: a package must exist before it can have a trusted publisher.
          NPM_TOKEN: ${{ secrets.NPM_TOKEN }}
        run: |
          tarball="./$PACKAGE-${GITHUB_REF_NAME#v}.tgz"
          if [ -n "$NPM_TOKEN" ]; then
            url="$(npm config get registry)"
            npm config set "${url#https:}:_authToken" "$NPM_TOKEN"
            # A token may only stage a version.
            npm stage publish "$tarball" --provenance
            echo "::warning::$PACKAGE is not public until a maintainer runs npm stage approve with the ID in this log."
          else
            npm publish "$tarball" --provenance
          fi

  release:
    needs: publish
    runs-on: ubuntu-latest
    timeout-minutes: 10
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          name: packages
      - run: gh release create "$GITHUB_REF_NAME" ./*.tgz quorate.cdx.json --verify-tag --generate-notes
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}

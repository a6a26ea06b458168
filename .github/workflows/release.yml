# Builds, tests and publishes the files of deploy/packages/build for a tag such as v0.3.0. Run .ci/full before you push one.
name: release

on:
  push:
    tags: ["v[0-9]*"]

permissions:
  contents: read

jobs:
  build:
    runs-on: ubuntu-latest
    timeout-minutes: 120
    container:
      # As in ci.yml. Debian's glibc is also the one that the binary is tested with.
      image: rust:1.95-bookworm
      # The packages are installed in namespaces.
      options: --privileged
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - name: Check that the tag names this version
        run: grep -xF "version = \"${GITHUB_REF_NAME#v}\"" Cargo.toml
      - name: Build
        shell: bash
        run: >-
          deploy/packages/build --repository "ghcr.io/${GITHUB_REPOSITORY,,}"
          --maintainer "$GITHUB_REPOSITORY_OWNER <$GITHUB_REPOSITORY_OWNER@users.noreply.github.com>"
      - name: Run the first steps
        env:
          STRAND_TEST_NO_SKIPS: "1"
        run: |
          apt-get update && apt-get install --yes iproute2
          tests/packages/installed target/distrib archive
      - uses: actions/upload-artifact@v4
        with:
          name: distrib
          path: target/distrib
          if-no-files-found: error

  # Apart from the build, so that no dependency's code runs with the right to publish.
  publish:
    needs: build
    runs-on: ubuntu-latest
    timeout-minutes: 20
    permissions:
      contents: write
      packages: write
    env:
      GH_TOKEN: ${{ github.token }}
    steps:
      - uses: actions/download-artifact@v4
        with:
          name: distrib
      - run: sha256sum --check --strict SHA256SUMS
      - name: Push the image and the chart
        run: |
          version=${GITHUB_REF_NAME#v} repository=ghcr.io/${GITHUB_REPOSITORY,,}
          skopeo login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          skopeo copy "oci-archive:strandline-$version-image-amd64.tar" "docker://$repository:$version"
          helm registry login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          helm push "strandline-$version.tgz" "oci://$repository/charts"
      - name: Create the release
        run: >-
          gh release create "$GITHUB_REF_NAME" ./* --repo "$GITHUB_REPOSITORY" --verify-tag --title "Strandline ${GITHUB_REF_NAME#v}"
          --notes "See [Installing](https://github.com/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME/docs/install.md) and
          [Upgrades](https://github.com/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME/docs/operate/upgrades.md)."

# Pushing a tag such as v1.2.3 publishes the output of `make release` and pushes the image to a registry.
# Requires the repository variable IMAGE (registry/name) and the secrets REGISTRY_USER and REGISTRY_PASSWORD.
name: release
on:
  push:
    tags: ["v*"]
permissions:
  contents: write
jobs:
  release:
    runs-on: ubuntu-latest
    # Debian provides the libraries for both CPU architectures from one package repository.
    container: debian:12
    env:
      IMAGE: ${{ vars.IMAGE }}
    steps:
      - name: Install tools
        run: |
          apt-get update
          apt-get install -y --no-install-recommends binutils ca-certificates g++ gh git make python3 skopeo
          echo "VERSION=${GITHUB_REF_NAME#v}" >> "$GITHUB_ENV"
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v5
        with:
          node-version: 26
      - name: Build
        run: |
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          make release VERSION="$VERSION" IMAGE="$IMAGE"
      - name: Push the image with the digest pinned in berth-registry.yaml
        env:
          REGISTRY_USER: ${{ secrets.REGISTRY_USER }}
          REGISTRY_PASSWORD: ${{ secrets.REGISTRY_PASSWORD }}
        run: |
          printf %s "$REGISTRY_PASSWORD" | skopeo login --username "$REGISTRY_USER" --password-stdin "${IMAGE%%/*}"
          skopeo copy --all --preserve-digests "oci-archive:dist/berth-image-$VERSION.tar" "docker://$IMAGE:$VERSION"
      - name: Publish release assets
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          case "$VERSION" in *-*) set -- --prerelease ;; esac
          gh release create "$GITHUB_REF_NAME" --verify-tag --generate-notes "$@" dist/*

# Builds the same root file system as `make image`, from a clean clone on any system:
#
#   docker build -t localhost/berth:dev .
#   docker buildx build --platform linux/amd64,linux/arm64 -t REGISTRY/berth:TAG --push .

# This stage always runs on the builder's own architecture and cross-compiles for the other one, so the builder needs no
# emulation. Docker's legacy builder sets neither platform variable, and builds for its own. Podman and Buildah need the
# base image's full name.
FROM --platform=${BUILDPLATFORM:-linux} docker.io/library/node:26-bookworm-slim AS source
RUN apt-get update && apt-get install -y --no-install-recommends g++ make python3
WORKDIR /src
COPY . .
RUN npm ci

# `make install` uses these two stages on a machine that cannot build the image itself (scripts/image/container.ts).
FROM source AS build-archive
ARG PLATFORMS
RUN node_modules/.bin/node scripts/image-archive.ts "$PLATFORMS"

FROM scratch AS archive
COPY --from=build-archive /src/build/image/berth-install.tar /

FROM source AS build
ARG TARGETPLATFORM
RUN node_modules/.bin/node scripts/image-root.ts "$TARGETPLATFORM"

# test/scripts/image.test.ts compares these settings with those of the archive that `make image` writes.
FROM scratch
COPY --from=build /src/build/image/root/ /
USER 65532:65532
ENV PATH=/usr/local/bin NODE_ENV=production NODE_OPTIONS=--use-openssl-ca MALLOC_ARENA_MAX=1 MALLOC_MMAP_THRESHOLD_=16384
WORKDIR /
LABEL org.opencontainers.image.title=berth org.opencontainers.image.licenses=Apache-2.0
ENTRYPOINT ["/usr/local/bin/node"]

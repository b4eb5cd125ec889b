# For Docker, Podman or Buildah. Run `make image` first: this file copies the same root filesystem that it packages.
FROM scratch
COPY build/image/root/ /
USER 65532:65532
ENV PATH=/usr/local/bin NODE_ENV=production MALLOC_ARENA_MAX=1 MALLOC_MMAP_THRESHOLD_=16384
ENTRYPOINT ["/usr/local/bin/node"]

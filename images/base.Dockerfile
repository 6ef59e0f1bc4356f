# A minimal base image for builds without registry access. It contains CA certificates, users and /tmp.
# If you can reach a registry, use a distroless image instead (BASE in images/build).
FROM scratch
COPY rootfs /
USER 65532:65532

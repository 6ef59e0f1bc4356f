ARG BASE=gcr.io/distroless/static-debian12:nonroot
FROM ${BASE}
ARG VERSION REVISION CREATED
LABEL org.opencontainers.image.title="fairlead-bridge" \
      org.opencontainers.image.description="Connects Spinnaker Clouddriver to Fairlead agents, and includes the fairlead CLI" \
      org.opencontainers.image.source="https://github.com/fairlead/fairlead" \
      org.opencontainers.image.licenses="Apache-2.0" \
      org.opencontainers.image.version="${VERSION}" \
      org.opencontainers.image.revision="${REVISION}" \
      org.opencontainers.image.created="${CREATED}"
COPY fairlead-bridge fairlead /usr/bin/
# Run as the same user as Clouddriver, because only the owner can read the shared plugin secret.
USER 10111:10111
EXPOSE 9091 8082 8008
ENTRYPOINT ["/usr/bin/fairlead-bridge"]

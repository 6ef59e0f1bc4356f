# Gate lists all of a user's accounts in one request header. With the default limit of 8KB, the other services reject
# that user's requests at about 600 accounts. Halyard applies this file to every Java service.
server:
  # Spinnaker 2025.4 and later.
  max-http-request-header-size: 256KB
  # Earlier releases.
  max-http-header-size: 256KB

header.enabled: true
server.servlet.context-path: /api/v1

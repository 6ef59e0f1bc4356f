accounts:
  policies:
    - accounts: ["edge-*"]
      replaceAfter: 5m
      removeAfter: 24h
  groups:
    - name: edge
      accounts: ["edge-*"]
      skipDisconnected: true
      syncOnConnect: true

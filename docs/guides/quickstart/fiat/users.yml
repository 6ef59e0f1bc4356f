users:
  - {username: alice, roles: [{name: ops}]}
  - {username: bob, roles: [{name: dev}]}

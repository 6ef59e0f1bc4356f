# The Helm values of every cluster. Only the account's name and labels differ.
bridge:
  address: BRIDGE:9091
  caPin: PIN
token:
  secretName: fairlead-token
  # The agent creates this Secret for its key. No tool manages it, so no tool prunes it.
  certificateSecret: fairlead-identity
accounts:
  - name: "${cluster_name}"
    labels:
      region: "${region}"
    serviceAccount: true
    # A moved account inherits every setting that is not here. For new accounts, add:
    # defaultNamespace: default
    # permissions: {READ: [ROLE], WRITE: [ROLE]}
config:
  dynamicAccountsEnabled: false
  kubernetes:
    cacheFields: reduced
# The bridge's policy removes the account, so an uninstall does not depend on the bridge.
uninstall:
  removeAccounts: false

bridge: {address: "bridge.example.com:9091", plaintext: true}
token: {secretName: fairlead-agent}
accounts: [{name: prod-eu, serviceAccount: true}]

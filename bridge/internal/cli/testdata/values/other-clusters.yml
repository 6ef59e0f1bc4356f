hub: {auth: {armory: {clientId: clientID123, secret: hunter2}}}
kubeconfigs:
  account1: {file: config, secret: kubeconfig}
  account2: {file: other, secret: kubeconfig}
  broken: {file: config}
accountName: unused
agentyml: |
  logging:
    file: "my-log"
    format: "json"
  clouddriver:
    auth: {token: hunter2}
    tls: {clientCertFile: /c/tls.crt, clientKeyFile: /c/tls.key, insecureSkipVerify: true}
  server: {port: 8083, host: localhost}
  kubernetes:
    accounts:
      - {name: account1, omitNamespaces: [kube-system], kubeconfigFile: /kubeconfigfiles/account1}
      - {name: third, kubeconfigFile: /somewhere/else}
      - {name: fourth, kubeconfigFile: "encryptedFile:k8s!n:fourth!k:config"}
      - {name: fifth, kubeconfigContents: "hunter2"}
config: {logging: {level: debug}}
sidecars: [{name: x}]

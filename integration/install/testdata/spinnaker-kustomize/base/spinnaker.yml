spring.config.import: optional:file:/opt/spinnaker/config/*/
services:
  fiat: {baseUrl: "http://fiat:7003", enabled: false}

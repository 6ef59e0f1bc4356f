# Merged into the profile of every Clouddriver service. Applies to any SpinnakerService name and to both operators.
apiVersion: spinnaker.io/v1alpha2
kind: SpinnakerService
metadata:
  name: any
spec:
  spinnakerConfig:
    profiles:
      clouddriver:
        spinnaker:
          extensibility:
            plugins:
              Fairlead.Bridge:
                enabled: true
                config:
                  secretFile: /var/run/fairlead/secret
        kubernetes:
          enabled: true

# Merged into the profile of all Clouddrivers. It fits a SpinnakerService of any name, and of both operators' groups.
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

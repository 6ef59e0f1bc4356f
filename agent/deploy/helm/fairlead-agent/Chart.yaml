apiVersion: v2
name: fairlead-agent
description: The Fairlead agent, which lets Spinnaker deploy to and monitor Kubernetes clusters without inbound access to them.
type: application
version: 0.0.0-dev
appVersion: 0.0.0-dev
kubeVersion: ">=1.25.0-0"
home: https://github.com/fairlead/fairlead
sources: [https://github.com/fairlead/fairlead]
keywords: [spinnaker, clouddriver, kubernetes]

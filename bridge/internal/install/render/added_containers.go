package render

import (
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/fairlead/fairlead/bridge/internal/install/detect"
	"github.com/fairlead/fairlead/bridge/internal/install/spinnaker"
	"github.com/fairlead/fairlead/bridge/internal/install/yamledit"
)

// AddedContainers returns the containers and volumes that Halyard or an operator adds to a Clouddriver service for the
// files of a plan. The plan must have a base.
func AddedContainers(p detect.Plan, files FileSet, service string) (pod corev1.PodSpec, err error) {
	if p.InstallMethod == spinnaker.Operator {
		var patch appsv1.Deployment
		err := yamledit.ToObject(files[componentDir+"/bridge.yml"].root(), &patch)
		return patch.Spec.Template.Spec, err
	}

	deployments := yamledit.Get(files[HalyardDir+"/config"].root(), "deploymentConfigurations")
	environment := yamledit.Get(yamledit.FindItem(deployments, p.Base.Halyard.DeploymentName), "deploymentEnvironment")
	if d := spinnaker.HalyardBridge(environment, service); d != nil {
		return d.Spec.Template.Spec, nil
	}
	plugin := spinnaker.HalyardContainer(environment, "initContainers", service, spinnaker.PluginContainerName)
	if plugin == nil {
		return pod, nil // The base no longer deploys the service.
	}
	pod.InitContainers = make([]corev1.Container, 1)
	err = yamledit.ToObject(plugin, &pod.InitContainers[0])
	return pod, err
}

package install

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fairlead/fairlead/bridge/internal/install/extras"
	"github.com/fairlead/fairlead/bridge/internal/install/render"
	"github.com/fairlead/fairlead/bridge/internal/install/spinnaker"
	"github.com/fairlead/fairlead/bridge/internal/install/yamledit"
)

// dryRunPods asks the API server whether it admits one more pod of each Deployment with Fairlead's containers. Applying
// a Deployment does not check that, because quotas and Pod Security apply only to its pods.
func (a applier) dryRunPods(ctx context.Context) error {
	deployments, serviceAccounts, err := a.readOutput(ctx)
	if err != nil {
		return err
	}
	patched, err := a.patchedClouddrivers()
	if err != nil {
		return err
	}

	for _, d := range append(patched, deployments...) {
		pod := &corev1.Pod{TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "Pod"},
			ObjectMeta: d.Spec.Template.ObjectMeta, Spec: d.Spec.Template.Spec}
		pod.Name, pod.Namespace, pod.GenerateName = "", "", d.Name+"-"
		err := a.dryRunPod(ctx, pod, serviceAccounts)
		if err != nil && a.isPodAccessDenied(ctx, "create", "") {
			fmt.Fprintln(a.log, "Warning: the new pods were not checked against quotas and Pod Security, "+
				"because that dry run needs permission to create pods.")
			return nil
		}
		if err != nil {
			return fmt.Errorf("the dry run of a new pod of Deployment %s failed: %w", d.Name, err)
		}
		fmt.Fprintf(a.log, "The cluster admits a new pod of Deployment %s (dry run).\n", d.Name)
	}
	return nil
}

// isPodAccessDenied reports whether the cluster confirms that the user lacks a permission on pods. Only the checks of
// an installation need such a permission, because controllers create its pods.
func (a applier) isPodAccessDenied(ctx context.Context, verb, subresource string) bool {
	const template = `{"apiVersion": "authorization.k8s.io/v1", "kind": "SelfSubjectAccessReview",
"spec": {"resourceAttributes": {"namespace": %q, "verb": %q, "resource": "pods", "subresource": %q}}}`
	review := strings.NewReader(fmt.Sprintf(template, a.plan.Namespace, verb, subresource))
	var isAllowed strings.Builder
	create := a.kubectl("create", "--validate=false", "-f", "-", "-o", "jsonpath={.status.allowed}")
	err := runCommand(ctx, review, &isAllowed, create...)
	return err == nil && isAllowed.String() == "false"
}

// dryRunPod replaces a ServiceAccount that the output is about to create with the default one.
func (a applier) dryRunPod(ctx context.Context, pod *corev1.Pod, outputServiceAccounts []string) error {
	account := cmp.Or(pod.Spec.ServiceAccountName, pod.Spec.DeprecatedServiceAccount)
	if slices.Contains(outputServiceAccounts, account) {
		var existing strings.Builder
		get := a.kubectl("get", "serviceaccount", account, "--ignore-not-found", "-o", "name")
		if err := runCommand(ctx, nil, &existing, get...); err != nil {
			return err
		}
		if existing.Len() == 0 {
			pod.Spec.ServiceAccountName, pod.Spec.DeprecatedServiceAccount = "", ""
		}
	}

	manifest, err := json.Marshal(pod)
	if err != nil {
		return err
	}
	create := a.kubectl("create", "--dry-run=server", "--validate=false", "-f", "-")
	return runCommand(ctx, bytes.NewReader(manifest), io.Discard, create...)
}

// readOutput returns the output's Deployments that have one of Fairlead's containers, and its ServiceAccounts.
func (a applier) readOutput(ctx context.Context) (deployments []*appsv1.Deployment, accounts []string, err error) {
	manifests, err := spinnaker.KustomizeBuild(ctx, a.plan.OutputDir)
	if err != nil {
		return nil, nil, err
	}
	documents, err := yamledit.Parse(manifests)
	if err != nil {
		return nil, nil, err
	}
	for _, document := range documents {
		object := yamledit.Root(document)
		switch yamledit.GetString(object, "kind") {
		case "ServiceAccount":
			accounts = append(accounts, yamledit.GetString(object, "metadata", "name"))
		case "Deployment":
			d := &appsv1.Deployment{}
			if err := yamledit.ToObject(object, d); err != nil {
				return nil, nil, err
			}
			pod := d.Spec.Template.Spec
			if slices.ContainsFunc(slices.Concat(pod.InitContainers, pod.Containers), isFairleadContainer) {
				deployments = append(deployments, d)
			}
		}
	}
	return deployments, accounts, nil
}

func isFairleadContainer(c corev1.Container) bool {
	return c.Name == spinnaker.PluginContainerName || c.Name == spinnaker.BridgeContainerName
}

// patchedClouddrivers predicts the Deployments that Halyard or an operator will generate. It gives the deployed
// Clouddrivers the output's containers, so it misses other changes of the base that are not deployed yet.
func (a applier) patchedClouddrivers() (patched []*appsv1.Deployment, err error) {
	if a.plan.InstallMethod == spinnaker.Kustomize {
		return nil, nil
	}
	for _, deployed := range a.plan.DeployedClouddrivers {
		added, err := render.AddedContainers(*a.plan, a.files, spinnaker.ServiceName(deployed))
		if err != nil {
			return nil, err
		}
		d := deployed.DeepCopy()
		pod := &d.Spec.Template.Spec
		pod.InitContainers = append(slices.DeleteFunc(pod.InitContainers, isFairleadContainer), added.InitContainers...)
		pod.Containers = append(slices.DeleteFunc(pod.Containers, isFairleadContainer), added.Containers...)
		for _, c := range slices.Concat(added.InitContainers, added.Containers) {
			addMissingVolumes(pod, c.VolumeMounts, added.Volumes)
		}
		patched = append(patched, d)
	}
	return patched, nil
}

// addMissingVolumes uses an empty directory for a volume that comes from Halyard's service settings or from the base.
func addMissingVolumes(pod *corev1.PodSpec, mounts []corev1.VolumeMount, known []corev1.Volume) {
	for _, m := range mounts {
		if extras.FindVolume(pod.Volumes, m.Name) == nil {
			pod.Volumes = append(pod.Volumes, *cmp.Or(extras.FindVolume(known, m.Name), &corev1.Volume{Name: m.Name}))
		}
	}
}

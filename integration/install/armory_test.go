package install

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/fairlead/fairlead/internal/testing/must"
)

// armoryService is the Service that Armory Scale Agents connect to. It is part of the user's kustomization.
const armoryService = `---
apiVersion: v1
kind: Service
metadata: {name: spin-clouddriver-grpc, namespace: spinnaker}
spec: {selector: {app: spin}, ports: [{port: 9091}]}
`

// buildWithArmory builds both components on top of a Spinnaker that runs the Armory Scale Agent in the given namespace.
func buildWithArmory(t *testing.T, namespace string) (service *object, others []*object) {
	t.Helper()
	userManifests := spinnakerService("spinnaker.armory.io") + otherPluginConfig + armoryService
	root := operatorLayout(t, strings.ReplaceAll(userManifests, "namespace: spinnaker", "namespace: "+namespace),
		map[string]string{
			"install/fairlead/service.yml": readFile(t, filepath.Join(operatorFolder, "service-beside-armory.yml")),
			"install/kustomization.yaml": strings.Replace(wrapperKustomization(t), "[fairlead]",
				"[fairlead, beside-armory]", 1),
		})
	must.NoError(t, os.CopyFS(filepath.Join(root, "install/beside-armory"),
		os.DirFS(filepath.Join(operatorFolder, "beside-armory"))))
	return buildLayout(t, root)
}

func TestBesideArmoryComponent_FollowsSpinnakerServiceNamespace(t *testing.T) {
	service, others := buildWithArmory(t, "delivery")
	if len(others) != 3 {
		t.Fatalf("want two Services and a ConfigMap: %v", others)
	}
	for _, o := range append(others, service) {
		if got := o.GetNamespace(); got != "delivery" {
			t.Errorf("%s %s: namespace = %q, want delivery", o.GetKind(), o.GetName(), got)
		}
	}
}

func TestBesideArmoryComponent_KeepsArmoryPortAndService(t *testing.T) {
	service, all := buildWithArmory(t, "spinnaker")
	if s := findObject[corev1.Service](t, all, "Service", "spin-clouddriver-grpc"); !maps.Equal(s.Spec.Selector,
		map[string]string{"app": "spin"}) {
		t.Errorf("Armory's Service selects %v", s.Spec.Selector)
	}
	ours := findObject[corev1.Service](t, all, "Service", "fairlead-grpc").Spec
	for _, part := range []string{"", "-rw", "-ro", "-ro-deck", "-caching"} {
		d, _ := renderOperatorService(t, service, "spin-clouddriver"+part)
		pod := d.Spec.Template
		if got := labels.SelectorFromSet(ours.Selector).Matches(labels.Set(pod.Labels)); got != (part == "" ||
			part == "-rw") {
			t.Errorf("our Service selects %s: %t", d.Name, got)
		}
		if first := pod.Spec.Containers[0].Name; first != "clouddriver"+part {
			t.Errorf("%s: kubectl's default container is %s", d.Name, first)
		}
		bridge, err := (&Pod{Spec: pod.Spec}).Container("fairlead-bridge")
		must.NoError(t, err)
		env := map[string]string{}
		for _, e := range bridge.Env {
			env[e.Name] = e.Value
		}
		host, _, _ := strings.Cut(env["FAIRLEAD_AGENTS_ADVERTISE"], ":")
		if env["FAIRLEAD_AGENTS_ADDRESS"] != fmt.Sprint(":", ours.Ports[0].TargetPort.IntVal) ||
			!slices.Contains(strings.Split(env["FAIRLEAD_AGENTS_TLS_NAMES"], ","), host) ||
			env["FAIRLEAD_KEY_FILE"] == "" {
			t.Errorf("%s: the bridge has %v", d.Name, env)
		}
		if slices.ContainsFunc(bridge.Ports, func(p corev1.ContainerPort) bool { return p.ContainerPort == 9091 }) {
			t.Errorf("%s: the bridge declares Armory's port: %v", d.Name, bridge.Ports)
		}
	}
}

package install

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/fairlead/fairlead/internal/testing/must"
)

// armorysService is where the Armory Scale Agent's agents go, in the same kustomization.
const armorysService = `---
apiVersion: v1
kind: Service
metadata: {name: spin-clouddriver-grpc, namespace: spinnaker}
spec: {selector: {app: spin}, ports: [{port: 9091}]}
`

// besideArmory builds what the page about moving says.
func besideArmory(t *testing.T) []*object {
	t.Helper()
	root, page := t.TempDir(), read(t, "../../docs/migrate-from-armory.md")
	must.NoError(t, os.CopyFS(filepath.Join(root, "fairlead-source/operator"), os.DirFS(operatorFolder)))
	copies := regexp.MustCompile(`(?m)^    cp .*$`).FindAllString(page, -1)
	shell := exec.CommandContext(t.Context(), "sh", "-ec",
		"cp -r fairlead-source/operator/spinnakerservice fairlead\n"+strings.Join(copies, "\n"))
	shell.Dir = root
	if out, err := shell.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	for name, content := range map[string]string{
		"theirs.yml":         spinnakerService("spinnaker.armory.io") + anotherPlugin + armorysService,
		"kustomization.yaml": "resources: [theirs.yml]\n" + regexp.MustCompile(`components: \[.*\]`).FindString(page),
	} {
		must.NoError(t, os.WriteFile(filepath.Join(root, name), []byte(content), 0o600))
	}
	return objects(t, func() ([]byte, error) { return Kustomize(root) })
}

func TestComponentBesideArmoryLeavesItsPortAndItsService(t *testing.T) {
	all := besideArmory(t)
	if s := find[corev1.Service](t, all, "Service", "spin-clouddriver-grpc"); !maps.Equal(s.Spec.Selector,
		map[string]string{"app": "spin"}) {
		t.Errorf("Armory's Service selects %v", s.Spec.Selector)
	}
	ours := find[corev1.Service](t, all, "Service", "fairlead-grpc").Spec
	service := all[slices.IndexFunc(all, func(o *object) bool { return o.GetKind() == "SpinnakerService" })]
	for _, part := range []string{"", "-rw", "-ro", "-ro-deck", "-caching"} {
		d, _ := operated(t, service, "spin-clouddriver"+part)
		pod := d.Spec.Template
		if got := labels.SelectorFromSet(ours.Selector).Matches(labels.Set(pod.Labels)); got != (part == "" ||
			part == "-rw") {
			t.Errorf("our Service selects %s: %t", d.Name, got)
		}
		if first := pod.Spec.Containers[0].Name; first != "clouddriver"+part {
			t.Errorf("%s: kubectl takes container %s", d.Name, first)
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
			t.Errorf("%s: the bridge names Armory's port: %v", d.Name, bridge.Ports)
		}
	}
}

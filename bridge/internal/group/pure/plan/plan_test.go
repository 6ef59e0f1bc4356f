package plan

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/kubectl"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// parse returns the operations for command lines in the namespace "n". The text after " < " is the standard input.
func parse(t *testing.T, lines ...string) (commands []*linkv1.Operation) {
	t.Helper()
	for _, line := range lines {
		args, stdin, _ := strings.Cut(line, " < ")
		op, _, err := kubectl.Parse(strings.Fields("-n n "+args), []byte(stdin))
		must.NoError(t, err)
		commands = append(commands, op)
	}
	return commands
}

func planOf(t *testing.T, lines ...string) *Plan {
	t.Helper()
	p, err := New(parse(t, lines...), "seed", &linkv1.Caller{User: "ada"})
	must.NoError(t, err)
	return p
}

func manifest(apiVersion, kind, name, rest string) string {
	return fmt.Sprintf(`{"apiVersion":%q,"kind":%q,"metadata":{"name":%q}%s}`, apiVersion, kind, name, rest)
}

const apply = "apply -o json -f - < "

func TestNew_SplitsCommandsIntoSteps(t *testing.T) {
	a, job := manifest("v1", "ConfigMap", "a", ""), manifest("batch/v1", "Job", "j", "")
	const patch = " --type json --patch []"
	for name, c := range map[string]struct {
		lines []string
		want  string
	}{
		"JSON stream": {[]string{apply + a + job}, "configmap/n/a, job/n/j"},
		"YAML stream": {[]string{apply + "---\n" + a + "\n---\n---\n" + job}, "configmap/n/a, job/n/j"},
		"typed list": {
			[]string{apply + `{"apiVersion":"v1","kind":"SecretList","items":[{"metadata":{"name":"s"}}]}`},
			"secret/n/s secret",
		},
		"selector": {
			[]string{"-l app=a " + apply + job + `{"kind":"Pod","metadata":{"name":"p","labels":{"app":"a"}}}`},
			"pod/n/p",
		},
		"recreate":       {[]string{"delete job/j", apply + job}, "job/n/j recreate, job/n/j recreate"},
		"another object": {[]string{"delete job/other", apply + job}, "job/n/other, job/n/j"},
		"traffic": {
			[]string{"patch replicaSet r" + patch, "patch pod p" + patch}, "replicaset/n/r, pod/n/p traffic",
		},
		"only pods": {[]string{"patch pod p" + patch, "patch pod q" + patch}, "pod/n/p, pod/n/q"},
	} {
		var got []string
		for _, step := range planOf(t, c.lines...).Steps {
			text := step.Ref.Key()
			flags := map[string]bool{"recreate": step.IsRecreate, "traffic": step.IsTrafficPatch,
				"secret": step.MayTouchSecret}
			for flag, set := range flags {
				if set {
					text += " " + flag
				}
			}
			if got = append(got, text); step.Op.GetCaller().GetUser() != "ada" {
				t.Errorf("%s: %s has no caller", name, text)
			}
		}
		if strings.Join(got, ", ") != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestNew_RejectsInvalidInputWithoutQuotingIt(t *testing.T) {
	for _, line := range []string{
		apply + `{"kind":"Secret","data":hunter2: [`, apply + `"hunter2"`, apply + `{"data":"hunter2"}`,
		apply + `{"kind":"List","items":["hunter2"]}`, "-l a=(b " + apply + `{"kind":"Pod"}`, "-o json get pod a",
	} {
		if _, err := New(parse(t, line), "", nil); err == nil || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: got the error %v", line, err)
		}
	}
}

func TestNew_KeepsSingleManifestVerbatim(t *testing.T) {
	const text = `{ "kind": "Pod", "metadata": {"name": "a"}, "spec": {"n": 1.0} }`
	if got := string(kube.Manifests(planOf(t, apply+text).Steps[0].Op)); got != text {
		t.Errorf("got %s, want %s", got, text)
	}
}

func TestNew_GeneratesNamesFromSeed(t *testing.T) {
	job := `{"kind":"Job","metadata":{"generateName":"` + strings.Repeat("a", 70) + `"}}`
	commands := parse(t, "create -o json -f - < "+job+job)
	var names []string
	for _, seed := range []string{"1", "1", "2"} {
		p, err := New(commands, seed, nil)
		must.NoError(t, err)
		for _, step := range p.Steps {
			if names = append(names, step.Ref.Name); !strings.Contains(string(kube.Manifests(step.Op)), step.Ref.Name) {
				t.Errorf("the operation lacks the name %s", step.Ref.Name)
			}
		}
	}
	if !slices.Equal(names[:2], names[2:4]) || names[0] == names[1] || names[0] == names[4] ||
		!regexp.MustCompile(`^a{58}[a-z0-9]{5}$`).MatchString(names[0]) {
		t.Errorf("got the names %v", names)
	}
}

func TestStep_Idempotent(t *testing.T) {
	pod := manifest("v1", "Pod", "a", "")
	for line, want := range map[string]bool{
		apply + pod: true, "replace -o json -f - < " + pod: true, "create -o json -f - < " + pod: false,
		"delete pod/a": false, "delete pod/a --ignore-not-found=true": true, "delete pod -l a=b": true,
		"patch pod a --type merge --patch {}": true, "patch pod a --type json --patch []": false,
		"scale deployment/a --replicas=1": true, "rollout pause deployment/a": true,
		"rollout undo deployment/a": false, "rollout restart deployment/a": false,
	} {
		if got := planOf(t, line).Steps[0].IsIdempotent(); got != want {
			t.Errorf("%s: got %t", line, got)
		}
	}
	if planOf(t, "delete pod/a --ignore-not-found=true", apply+pod).Steps[0].IsIdempotent() {
		t.Error("the delete of a recreate is idempotent")
	}
}

func TestConflict_ComparesWriteSets(t *testing.T) {
	config := func(name, value string) string {
		return apply + manifest("v1", "ConfigMap", name, `,"data":{"a":"`+value+`"}`)
	}
	version := func(v string) string {
		return apply + `{"kind":"ConfigMap","metadata":{"name":"a-` + v + `","annotations":{` +
			`"artifact.spinnaker.io/name":"a","artifact.spinnaker.io/version":"` + v + `"}}}`
	}
	for _, c := range []struct {
		a, b string
		want bool
	}{
		{config("a", "1"), config("a", "1"), false},
		{config("a", "1"), config("a", "2"), true},
		{config("a", "1"), config("b", "2"), false},
		{config("a", "1"), "delete cm/a", true},
		{"scale deploy/a --replicas=1", "scale deployment/a --replicas=1", true},
		{version("v001"), version("v001"), false},
		{version("v001"), version("v002"), true},
	} {
		a, b := planOf(t, c.a).WriteSet, planOf(t, c.b).WriteSet
		if WriteSetsConflict(a, b) != c.want || WriteSetsConflict(b, a) != c.want {
			t.Errorf("%s and %s: want %t", c.a, c.b, c.want)
		}
	}
}

func TestRef_KeySeparatesAPIGroups(t *testing.T) {
	for want, lines := range map[string][]string{
		"service/n/web": {apply + manifest("v1", "Service", "web", ""), "delete service/web", "delete Service/web"},
		"service.serving.knative.dev/n/web": {
			apply + manifest("serving.knative.dev/v1", "Service", "web", ""), "delete Service.serving.knative.dev/web",
		},
		"deployment/n/web": {apply + manifest("apps/v1", "Deployment", "web", ""), "delete deployments/web"},
		"ingress/n/web":    {apply + manifest("networking.k8s.io/v1", "Ingress", "web", ""), "delete ingresses/web"},
	} {
		for _, line := range lines {
			if got := planOf(t, line).Steps[0].Ref.Key(); got != want {
				t.Errorf("%s: got %s, want %s", line, got, want)
			}
		}
	}
}

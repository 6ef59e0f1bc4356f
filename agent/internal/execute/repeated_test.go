package execute

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// meanwhile is what somebody else does, in both namespaces.
func meanwhile(manifest string, arguments ...string) step {
	return step{stdin: manifest, arguments: arguments}
}

// thrice is the same again and again: what a command leaves behind shows with the next one.
func thrice(steps ...step) []step {
	var all []step
	for _, s := range steps {
		all = append(all, s, s, s)
	}
	return all
}

// settings is a ConfigMap with so many keys.
func settings(extra string, keys ...string) string {
	data := make([]string, 0, len(keys))
	for _, k := range keys {
		data = append(data, fmt.Sprintf("%q:%q", k, "value of "+k))
	}
	return fmt.Sprintf(`{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"cm"%s},"data":{%s}}`, extra,
		strings.Join(data, ","))
}

const (
	labelled  = `,"labels":{"team":"a","tier":"web"}`
	annotated = `,"annotations":{"note":"one"}`
	variables = `,"env":[{"name":"A","value":"1"},{"name":"B","value":"2"}],
"ports":[{"containerPort":80},{"containerPort":81,"name":"admin"}]`
	fewer = `,"env":[{"name":"B","value":"3"}],"ports":[{"containerPort":81,"name":"admin"}]`
)

// helm is how a program that applies by itself, as Helm and controllers do, owns fields.
func helm(manifest string) step {
	return meanwhile(manifest, "apply", "--server-side", "--force-conflicts", "--field-manager=helm", "-f", "-")
}

var repeatedStories = map[string][]step{
	"added and removed fields": {
		apply(settings("", "a")).checking("cm/cm"), apply(settings("", "a", "b")).checking("cm/cm"),
		apply(settings("", "a")).checking("cm/cm"), get("cm", "cm"),
		apply(settings(labelled, "a")).checking("cm/cm"), apply(settings(annotated, "a")).checking("cm/cm"),
		apply(settings("")).checking("cm/cm"), get("cm", "cm"),
		apply(deployment("web", "i", 0, variables)).checking("deploy/web"),
		apply(deployment("web", "i", 0, fewer)).checking("deploy/web"),
		apply(deployment("web", "i", 0, "")).checking("deploy/web"), get("deploy", "web"),
	},
	"each verb three times": slices.Concat(
		thrice(apply(settings("", "a")).checking("cm/cm"), replace(settings("", "b")).checking("cm/cm"),
			patch("cm", "cm", "merge", `{"data":{"c":"d"}}`, false).checking("cm/cm"),
			apply(settings("", "a")).checking("cm/cm"), create(settings("", "a"), ""),
			del("cm", "cm", "", "--ignore-not-found=true"),
			apply(settings("", "a"), "--server-side=true").checking("cm/cm"),
			apply(deployment("web", "i", 1, variables)).checking("deploy/web"),
			scaleTo("deploy", "web", 2).checking("deploy/web"),
			apply(deployment("web", "i", 1, fewer)).checking("deploy/web"),
			rolloutDo("pause", "deploy", "web"), rolloutDo("resume", "deploy", "web")),
	),
	"server-side and client-side in turn": {
		apply(settings("", "a", "b"), "--server-side=true").checking("cm/cm"),
		apply(settings("", "a", "c")).checking("cm/cm"), apply(settings("", "a")).checking("cm/cm"),
		apply(settings("", "a", "d"), "--server-side=true", "--force-conflicts=true").checking("cm/cm"),
		apply(settings("", "a"), "--server-side=true").checking("cm/cm"),
		apply(settings("", "a", "e")).checking("cm/cm"), apply(settings("", "a")).checking("cm/cm"),
		apply(settings("", "a")).checking("cm/cm"), get("cm", "cm"),
		apply(deployment("web", "i", 0, variables)).checking("deploy/web"),
		apply(deployment("web", "i", 0, fewer), "--server-side=true", "--force-conflicts=true").checking("deploy/web"),
		apply(deployment("web", "j", 0, variables)).checking("deploy/web"),
		apply(deployment("web", "j", 0, "")).checking("deploy/web"),
		apply(deployment("web", "j", 0, ""), "--server-side=true", "--force-conflicts=true").checking("deploy/web"),
		get("deploy", "web"),
	},
	"resources created by other clients": {
		meanwhile(settings(labelled, "a", "b"), "create", "-f", "-"), apply(settings("", "a")).checking("cm/cm"),
		apply(settings("", "a", "c")).checking("cm/cm"), apply(settings("", "a")).checking("cm/cm"),
		get("cm", "cm"),
		helm(deployment("web", "i", 0, variables)), apply(deployment("web", "j", 0, fewer)).checking("deploy/web"),
		apply(deployment("web", "j", 0, variables)).checking("deploy/web"),
		apply(deployment("web", "j", 0, "")).checking("deploy/web"), get("deploy", "web"),
		helm(service), apply(serviceOnePort, "--server-side=true", "--force-conflicts=true").checking("svc/web"),
		apply(service, "--server-side=true").checking("svc/web"), apply(serviceOnePort).checking("svc/web"),
		get("svc", "web"),
	},
	"resources changed by other clients": {
		apply(deployment("web", "i", 1, variables)), meanwhile("", "scale", "deploy/web", "--replicas=3"),
		apply(deployment("web", "i", 1, fewer)).checking("deploy/web"),
		meanwhile("", "label", "deploy/web", "by=hand"), meanwhile("", "set", "env", "deploy/web", "C=3", "B=4"),
		apply(deployment("web", "i", 1, fewer)).checking("deploy/web"),
		helm(`{"apiVersion":"apps/v1","kind":"Deployment","metadata":{"name":"web","labels":{"app":"helm"}}}`),
		apply(deployment("web", "i", 1, "")).checking("deploy/web"),
		meanwhile("", "annotate", "deploy/web", "kubectl.kubernetes.io/last-applied-configuration-"),
		apply(deployment("web", "i", 1, variables)).checking("deploy/web"),
		apply(deployment("web", "i", 1, "")).checking("deploy/web"), get("deploy", "web"),
		apply(settings("", "a", "b")), meanwhile("", "delete", "cm", "cm"),
		apply(settings("", "a")).checking("cm/cm"), meanwhile(settings("", "x"), "replace", "-f", "-"),
		apply(settings("", "a")).checking("cm/cm"), apply(settings("", "b")).checking("cm/cm"), get("cm", "cm"),
	},
	"exported manifests": {
		apply(settings(exported, "a")).checking("cm/cm"), apply(settings(exported, "a", "b")).checking("cm/cm"),
		apply(settings(exported, "a")).checking("cm/cm"), get("cm", "cm"),
		apply(settings(exported, "a"), "--server-side=true"),
	},
	"nulls and duplicates": {
		apply(`{"apiVersion":"v1","kind":"ConfigMap",
"metadata":{"name":"cm","labels":null,"annotations":{"a":null}},"data":{"a":"b","c":null}}`).checking("cm/cm"),
		apply(`{"apiVersion":"v1","kind":"ConfigMap",
"metadata":{"name":"cm","labels":null},"data":{"a":null,"d":"e"}}`).checking("cm/cm"),
		apply(deployment("web", "i", 0, twice)).checking("deploy/web"),
		apply(deployment("web", "i", 0, variables)).checking("deploy/web"),
		apply(deployment("web", "i", 0, twice)).checking("deploy/web"), get("deploy", "web"),
	},
}

const (
	// exported is what an older kubectl and the API's JSON say of an object beside what was asked for.
	exported = `,"creationTimestamp":"2024-03-01T10:00:00Z","managedFields":[{"manager":"kubectl-create",
"operation":"Update","apiVersion":"v1","time":"2024-03-01T10:00:00Z","fieldsType":"FieldsV1",
"fieldsV1":{"f:data":{".":{},"f:a":{}}}}]`
	twice = `,"env":[{"name":"A","value":"1"},{"name":"A","value":"2"}]`
)

func TestTheSecondAndThirdDeployLeaveWhatKubectlLeaves(t *testing.T) {
	for name, steps := range repeatedStories {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t)
			for i, s := range steps {
				w.compare(fmt.Sprintf("%d: %s", i+1, strings.Join(s.arguments, " ")), s)
			}
		})
	}
}

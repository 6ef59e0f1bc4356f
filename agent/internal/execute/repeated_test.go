package execute

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// externalChange returns a step in which another client runs kubectl in both namespaces.
func externalChange(manifest string, arguments ...string) step {
	return step{stdin: manifest, arguments: arguments}
}

// repeatThreeTimes repeats each step, because the state that a command leaves shows only in the next run.
func repeatThreeTimes(steps ...step) []step {
	var all []step
	for _, s := range steps {
		all = append(all, s, s, s)
	}
	return all
}

// configMapWithKeys returns a ConfigMap manifest with keys. extra is appended to its metadata.
func configMapWithKeys(extra string, keys ...string) string {
	data := make([]string, 0, len(keys))
	for _, k := range keys {
		data = append(data, fmt.Sprintf("%q:%q", k, "value of "+k))
	}
	return fmt.Sprintf(`{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"cm"%s},"data":{%s}}`, extra,
		strings.Join(data, ","))
}

const (
	extraLabels      = `,"labels":{"team":"a","tier":"web"}`
	extraAnnotations = `,"annotations":{"note":"one"}`
	envAndPorts      = `,"env":[{"name":"A","value":"1"},{"name":"B","value":"2"}],
"ports":[{"containerPort":80},{"containerPort":81,"name":"admin"}]`
	fewerEnvAndPorts = `,"env":[{"name":"B","value":"3"}],"ports":[{"containerPort":81,"name":"admin"}]`
)

// applyAsHelm returns a step that applies manifest server-side under another field manager, as Helm and controllers do.
func applyAsHelm(manifest string) step {
	return externalChange(manifest, "apply", "--server-side", "--force-conflicts", "--field-manager=helm", "-f", "-")
}

func withSpinnakerAnnotations(manifest string) string {
	return strings.Replace(manifest, `"metadata":{`, `"metadata":{`+spinnakerAnnotations+",", 1)
}

var redeployScenarios = map[string][]step{
	"added and removed fields": {
		apply(configMapWithKeys("", "a")).checkOwners("cm/cm"), apply(configMapWithKeys("", "a", "b")).
			checkOwners("cm/cm"), apply(configMapWithKeys("", "a")).checkOwners("cm/cm"), get("cm", "cm"),
		apply(configMapWithKeys(extraLabels, "a")).checkOwners("cm/cm"), apply(configMapWithKeys(extraAnnotations, "a")).checkOwners("cm/cm"),
		apply(configMapWithKeys("")).checkOwners("cm/cm"), get("cm", "cm"),
		apply(deployment("web", "i", 0, envAndPorts)).checkOwners("deploy/web"),
		apply(deployment("web", "i", 0, fewerEnvAndPorts)).checkOwners("deploy/web"),
		apply(deployment("web", "i", 0, "")).checkOwners("deploy/web"), get("deploy", "web"),
	},
	"each verb three times": slices.Concat(
		repeatThreeTimes(apply(configMapWithKeys("", "a")).checkOwners("cm/cm"), replace(configMapWithKeys("", "b")).
			checkOwners("cm/cm"), patch("cm", "cm", "merge", `{"data":{"c":"d"}}`, false).checkOwners("cm/cm"),
			apply(configMapWithKeys("", "a")).checkOwners("cm/cm"), create(configMapWithKeys("", "a"), ""),
			del("cm", "cm", "", "--ignore-not-found=true"),
			apply(configMapWithKeys("", "a"), "--server-side=true").checkOwners("cm/cm"),
			apply(deployment("web", "i", 1, envAndPorts)).checkOwners("deploy/web"),
			scaleTo("deploy", "web", 2).checkOwners("deploy/web"),
			apply(deployment("web", "i", 1, fewerEnvAndPorts)).checkOwners("deploy/web"),
			rolloutStep("pause", "deploy", "web"), rolloutStep("resume", "deploy", "web")),
	),
	"server-side and client-side in turn": {
		apply(configMapWithKeys("", "a", "b"), "--server-side=true").checkOwners("cm/cm"),
		apply(configMapWithKeys("", "a", "c")).checkOwners("cm/cm"), apply(configMapWithKeys("", "a")).
			checkOwners("cm/cm"),
		apply(configMapWithKeys("", "a", "d"), "--server-side=true", "--force-conflicts=true").checkOwners("cm/cm"),
		apply(configMapWithKeys("", "a"), "--server-side=true").checkOwners("cm/cm"),
		apply(configMapWithKeys("", "a", "e")).checkOwners("cm/cm"), apply(configMapWithKeys("", "a")).
			checkOwners("cm/cm"), apply(configMapWithKeys("", "a")).checkOwners("cm/cm"), get("cm", "cm"),
		apply(deployment("web", "i", 0, envAndPorts)).checkOwners("deploy/web"),
		apply(deployment("web", "i", 0, fewerEnvAndPorts), "--server-side=true", "--force-conflicts=true").
			checkOwners("deploy/web"), apply(deployment("web", "j", 0, envAndPorts)).checkOwners("deploy/web"),
		apply(deployment("web", "j", 0, "")).checkOwners("deploy/web"),
		apply(deployment("web", "j", 0, ""), "--server-side=true", "--force-conflicts=true").checkOwners("deploy/web"),
		get("deploy", "web"),
	},
	"resources created by other clients": {
		externalChange(configMapWithKeys(extraLabels, "a", "b"), "create", "-f", "-"),
		apply(configMapWithKeys("", "a")).checkOwners("cm/cm"),
		apply(configMapWithKeys("", "a", "c")).checkOwners("cm/cm"), apply(configMapWithKeys("", "a")).
			checkOwners("cm/cm"), get("cm", "cm"),
		applyAsHelm(deployment("web", "i", 0, envAndPorts)), apply(deployment("web", "j", 0, fewerEnvAndPorts)).
			checkOwners("deploy/web"), apply(deployment("web", "j", 0, envAndPorts)).checkOwners("deploy/web"),
		apply(deployment("web", "j", 0, "")).checkOwners("deploy/web"), get("deploy", "web"),
		applyAsHelm(service), apply(serviceOnePort, "--server-side=true", "--force-conflicts=true").
			checkOwners("svc/web"),
		apply(service, "--server-side=true").checkOwners("svc/web"), apply(serviceOnePort).checkOwners("svc/web"),
		get("svc", "web"),
	},
	"Spinnaker's annotations on another tool's resources": {
		applyAsHelm(withSpinnakerAnnotations(deployment("web", "i", 0, envAndPorts))),
		apply(withSpinnakerAnnotations(deployment("web", "j", 0, fewerEnvAndPorts))).checkOwners("deploy/web"),
		applyAsHelm(spinnakerConfigMap("a", "b")),
		apply(spinnakerConfigMap("a"), "--server-side=true").checkOwners("cm/cm"),
	},
	"ports after one server-side deploy": {
		apply(withSpinnakerAnnotations(deployment("web", "i", 0, envAndPorts))),
		apply(withSpinnakerAnnotations(deployment("web", "j", 0, envAndPorts)), "--server-side=true",
			"--force-conflicts=true"),
		apply(withSpinnakerAnnotations(deployment("web", "k", 0, envAndPorts))).checkOwners("deploy/web"),
	},
	"resources changed by other clients": {
		apply(deployment("web", "i", 1, envAndPorts)), externalChange("", "scale", "deploy/web", "--replicas=3"),
		apply(deployment("web", "i", 1, fewerEnvAndPorts)).checkOwners("deploy/web"),
		externalChange("", "label", "deploy/web", "by=hand"), externalChange("", "set", "env", "deploy/web", "C=3",
			"B=4"),
		apply(deployment("web", "i", 1, fewerEnvAndPorts)).checkOwners("deploy/web"),
		applyAsHelm(`{"apiVersion":"apps/v1","kind":"Deployment","metadata":{"name":"web","labels":{"app":"helm"}}}`),
		apply(deployment("web", "i", 1, "")).checkOwners("deploy/web"),
		externalChange("", "annotate", "deploy/web", "kubectl.kubernetes.io/last-applied-configuration-"),
		apply(deployment("web", "i", 1, envAndPorts)).checkOwners("deploy/web"),
		apply(deployment("web", "i", 1, "")).checkOwners("deploy/web"), get("deploy", "web"),
		apply(configMapWithKeys("", "a", "b")), externalChange("", "delete", "cm", "cm"),
		apply(configMapWithKeys("", "a")).checkOwners("cm/cm"), externalChange(configMapWithKeys("", "x"), "replace",
			"-f", "-"),
		apply(configMapWithKeys("", "a")).checkOwners("cm/cm"), apply(configMapWithKeys("", "b")).checkOwners("cm/cm"),
		get("cm", "cm"),
	},
	"exported manifests": {
		apply(configMapWithKeys(exportedMetadata, "a")).checkOwners("cm/cm"), apply(configMapWithKeys(exportedMetadata, "a", "b")).checkOwners("cm/cm"),
		apply(configMapWithKeys(exportedMetadata, "a")).checkOwners("cm/cm"), get("cm", "cm"),
		apply(configMapWithKeys(exportedMetadata, "a"), "--server-side=true"),
	},
	"nulls and duplicates": {
		apply(`{"apiVersion":"v1","kind":"ConfigMap",
"metadata":{"name":"cm","labels":null,"annotations":{"a":null}},"data":{"a":"b","c":null}}`).checkOwners("cm/cm"),
		apply(`{"apiVersion":"v1","kind":"ConfigMap",
"metadata":{"name":"cm","labels":null},"data":{"a":null,"d":"e"}}`).checkOwners("cm/cm"),
		apply(deployment("web", "i", 0, duplicateEnv)).checkOwners("deploy/web"),
		apply(deployment("web", "i", 0, envAndPorts)).checkOwners("deploy/web"),
		apply(deployment("web", "i", 0, duplicateEnv)).checkOwners("deploy/web"), get("deploy", "web"),
	},
}

const (
	// exportedMetadata is the server-generated metadata in a manifest that was exported with an older kubectl or from
	// the API.
	exportedMetadata = `,"creationTimestamp":"2024-03-01T10:00:00Z","managedFields":[{"manager":"kubectl-create",
"operation":"Update","apiVersion":"v1","time":"2024-03-01T10:00:00Z","fieldsType":"FieldsV1",
"fieldsV1":{"f:data":{".":{},"f:a":{}}}}]`
	duplicateEnv = `,"env":[{"name":"A","value":"1"},{"name":"A","value":"2"}]`
)

func TestRedeploy_MatchesKubectl(t *testing.T) {
	t.Parallel()
	for name, steps := range redeployScenarios {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			env := newTestEnv(t)
			for i, s := range steps {
				env.compare(fmt.Sprintf("%d: %s", i+1, strings.Join(s.arguments, " ")), s)
			}
		})
	}
}

package groups

import "fmt"

// This file tests that diff, drift and rollback agree about what controllers and routine commands have written.

// expectDeployed checks that neither a diff of the manifests nor a drift check finds a difference.
func (f rollbackFixture) expectDeployed(manifests string) {
	f.t.Helper()
	f.expect(f.t, manifests, "diff "+f.name+" -n "+f.name+" -f -", 0)
	f.expectDrift(0)
}

func testRollbackAfterRestart(f rollbackFixture) {
	for _, apply := range []string{"apply -f -", "apply --server-side=true --force-conflicts=true -f -"} {
		f.change(rollbackApplication("1", "", ""), apply, 0)
		f.change(rollbackApplication("2", "", ""), apply, 0)
		f.direct("", "rollout restart deployment/web")
		f.direct("", fmt.Sprint("set env deployment/web --field-manager=Reloader STAKATER_A_SECRET=", len(apply)))
		f.expectDrift(0)
		f.rollBack(0, "rolled back 1 of 1")
		f.expectDeployed(rollbackApplication("1", "", ""))
	}
}

// failClosedWebhook returns a webhook for the ConfigMaps in a namespace. Nothing serves it.
func failClosedWebhook(namespace, version string) string {
	return fmt.Sprintf(`{"apiVersion":"admissionregistration.k8s.io/v1","kind":"ValidatingWebhookConfiguration",
"metadata":{"name":%q},"webhooks":[{"name":"a.example.com","admissionReviewVersions":["v1"],"sideEffects":"None",
"timeoutSeconds":%s,"clientConfig":{"service":{"namespace":%[1]q,"name":"absent"}},
"namespaceSelector":{"matchLabels":{"kubernetes.io/metadata.name":%[1]q}},
"rules":[{"apiGroups":[""],"apiVersions":["v1"],"operations":["UPDATE"],"resources":["configmaps"]}]}]}`,
		namespace, version)
}

func testRollbackOfOperator(f rollbackFixture) {
	release := func(version string) string {
		return `{"apiVersion":"rbac.authorization.k8s.io/v1","kind":"ClusterRole","rules":[],
"metadata":{"name":"operator","labels":{"release":"` + version + `"}},"aggregationRule":{"clusterRoleSelectors":[
{"matchLabels":{"rbac.authorization.k8s.io/aggregate-to-view":"true"}}]}}` +
			failClosedWebhook(f.name, version) + rollbackWorkload("Deployment", version, "", "")
	}
	deploy := func(version, bundle string) {
		f.change(release(version), "apply -f -", 0)
		f.direct("", "wait clusterrole/operator --for jsonpath={.rules[0].verbs[0]}")
		f.direct("", "patch validatingwebhookconfiguration/operator --field-manager=cainjector --type json --patch "+
			`[{"op":"add","path":"/webhooks/0/clientConfig/caBundle","value":"`+bundle+`"}]`)
		f.expectDeployed(release(version))
	}
	deploy("1", "YQ==")
	f.rollBack(0, "!kept")
	f.awaitAbsence("validatingwebhookconfiguration/operator clusterrole/operator deployment/web")
	deploy("1", "YQ==")
	deploy("2", "Yg==")
	f.rollBack(0)
	f.expectDeployed(release("1"))
	if got := f.direct("", "get validatingwebhookconfiguration/operator -o jsonpath={..caBundle}"); got != "Yg==" {
		f.t.Errorf("the webhook has the CA bundle %q", got)
	}
}

func testRollbackOfBrokenWebhook(f rollbackFixture) {
	f.change(rollbackApplication("1", "", ""), "apply -f -", 0)
	f.change(rollbackApplication("2", "", "")+failClosedWebhook(f.name, "1"), "apply -f -", 0)
	f.rollBack(0)
	f.expectDeployed(rollbackApplication("1", "", ""))
}

func testRollbackOfAutoscaler(f rollbackFixture) {
	fixed := rollbackWorkload("Deployment", "1", `"replicas":4,`, "")
	scaled := rollbackWorkload("Deployment", "2", "", "") + `{"apiVersion":"autoscaling/v1",
"kind":"HorizontalPodAutoscaler","metadata":{"name":"web"},"spec":{"minReplicas":2,"maxReplicas":5,
"targetCPUUtilizationPercentage":70,"scaleTargetRef":{"apiVersion":"apps/v1","kind":"Deployment","name":"web"}}}`
	f.change(fixed, "apply -f -", 0)
	f.change(scaled, "apply -f -", 0)
	f.direct("", "wait deployment/web --for jsonpath={.spec.replicas}=2 --timeout 2m")
	f.expectDeployed(scaled)
	f.rollBack(0)
	f.expectDeployed(fixed)
}

func testRollbackAfterNewCRDVersion(f rollbackFixture) {
	version := func(name string, isStored bool) string {
		return fmt.Sprintf(`{"name":%q,"served":true,"storage":%t,"schema":{"openAPIV3Schema":{"type":"object",
"x-kubernetes-preserve-unknown-fields":true}}}`, name, isStored)
	}
	release := func(versions, used, size string) string {
		return `{"apiVersion":"apiextensions.k8s.io/v1","kind":"CustomResourceDefinition",
"metadata":{"name":"queues.example.com"},"spec":{"group":"example.com","scope":"Namespaced",
"names":{"kind":"Queue","plural":"queues"},"versions":[` + versions + `]}}
{"apiVersion":"example.com/` + used + `","kind":"Queue","metadata":{"name":"orders"},"spec":{"size":` + size + `}}`
	}
	f.change(release(version("v1beta1", true), "v1beta1", "1"), "apply -f -", 0)
	f.change(release(version("v1beta1", false)+","+version("v1", true), "v1", "2"), "apply -f -", 0)
	f.rollBack(1, "storedVersions")
	if got := f.direct("", "get queues.v1.example.com/orders -o jsonpath={.spec.size}"); got != "1" {
		f.t.Errorf("the queue has the size %s", got)
	}
}

func testDriftOfPorts(f rollbackFixture) {
	f.change(`{"apiVersion":"v1","kind":"Service","metadata":{"name":"web"},"spec":{"ports":[
{"name":"https","port":443},{"name":"quic","port":443,"protocol":"UDP"}]}}`, "apply -f -", 0)
	f.expectDrift(0)
	f.direct("", `patch service/web --type json --patch [{"op":"remove","path":"/spec/ports/1"}]`)
	f.expectDrift(1, "ports[443/UDP]")
}

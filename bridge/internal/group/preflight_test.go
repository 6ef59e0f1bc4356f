package group

import (
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/diff"
	"github.com/fairlead/fairlead/bridge/internal/group/revert"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

const (
	portIsTaken = `The Service "new" is invalid: spec.ports[0].nodePort: Invalid value: 30080: ` +
		"provided port is already allocated"
	hostIsTaken = `admission webhook "validate.nginx.ingress.kubernetes.io" denied the request: host is already defined`
	rbacDenial  = `services "new" is forbidden: User "agent" cannot create resource "services" in API group ""`
)

// manifestOf returns a manifest in the namespace "n". fields is empty, or starts with a comma.
func manifestOf(apiVersion, kind, name, fields string) string {
	return `{"apiVersion":"` + apiVersion + `","kind":"` + kind + `","metadata":{"name":"` + name +
		`","namespace":"n"}` + fields + `}`
}

func serviceWithPort(name, port string) string {
	return manifestOf("v1", "Service", name, `,"spec":{"nodePort":"`+port+`"}`)
}

// rejectDryRunsOf makes all members reject the dry runs of the objects with a name.
func (w *fixture) rejectDryRunsOf(name string, rejection *linkv1.Outcome) {
	w.intercept = func(_ string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
		manifest := kube.Manifests(op.GetRehearsal().GetOperation())
		if len(manifest) > 0 && fromJSON(string(manifest)).Ref().Name == name {
			return rejection, "", nil
		}
		return nil, "", nil
	}
}

func TestPreflightAndDiff_AgreeWhetherEarlierStepMayResolveRejection(t *testing.T) {
	const rbac = "rbac.authorization.k8s.io/v1"
	var (
		unchanged = serviceWithPort("old", "30080")
		changed   = serviceWithPort("old", "30081")
		service   = serviceWithPort("new", "30080")
		role      = manifestOf(rbac, "Role", "reader", "")
		binding   = manifestOf(rbac, "RoleBinding", "new", `,"roleRef":{"name":"reader"}`)
		database  = manifestOf("example.com/v1", "Database", "new", "")
		namespace = `{"apiVersion":"v1","kind":"Namespace","metadata":{"name":"n"}}`
		crd       = `{"apiVersion":"apiextensions.k8s.io/v1","kind":"CustomResourceDefinition",` +
			`"metadata":{"name":"databases.example.com"},"spec":{"group":"example.com","names":{"kind":"Database"}}}`
		malformed   = serverError("Invalid", `The Service "new" is invalid: spec.ports: Required value`)
		wrongType   = serverError("Invalid", `spec.size: Invalid value: "a": spec.size in body must be an integer`)
		unknownKind = &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE,
			Failures: []*linkv1.Failure{{Cause: linkv1.Failure_CAUSE_UNKNOWN_KIND, Message: "Database"}}}
	)
	for name, c := range map[string]struct {
		earlier, manifest string
		rejection         *linkv1.Outcome
		isInconclusive    bool
	}{
		"port after a change":     {changed, service, serverError("Invalid", portIsTaken), true},
		"port without a change":   {unchanged, service, serverError("Invalid", portIsTaken), false},
		"host after a change":     {changed, service, serverError("BadRequest", hostIsTaken), true},
		"host without a change":   {unchanged, service, serverError("BadRequest", hostIsTaken), false},
		"quota after a change":    {changed, service, serverError("Forbidden", "exceeded quota"), true},
		"operator's webhook":      {changed, database, serverError("Invalid", "spec.id: Duplicate value: 1"), true},
		"malformed manifest":      {changed, service, malformed, false},
		"malformed in namespace":  {namespace, service, malformed, false},
		"schema after a change":   {changed, database, wrongType, false},
		"schema after its CRD":    {crd, database, wrongType, true},
		"kind after its CRD":      {crd, database, unknownKind, true},
		"kind after a namespace":  {namespace, database, unknownKind, false},
		"RBAC after a change":     {changed, service, serverError("Forbidden", rbacDenial), false},
		"RBAC after a role":       {role, service, serverError("Forbidden", rbacDenial), true},
		"binding after its role":  {role, binding, notFound("role", "reader"), true},
		"missing namespace":       {changed, service, notFound("namespace", "n"), false},
		"new namespace":           {namespace, service, notFound("namespace", "n"), true},
		"API server is unhealthy": {changed, service, serverError("InternalError", "etcdserver: no leader"), false},
	} {
		runWithFixture(t, name, func(t *testing.T, w *fixture) {
			w.kubectl("*", applyCommand(unchanged))
			w.rejectDryRunsOf("new", c.rejection)

			report := w.preview(t, c.earlier, c.manifest)
			preview := strings.Join(report.Summary(), "\n")
			s := deployStage(applyCommand(c.earlier), applyCommand(c.manifest))
			problem := w.rollOut(t, s)

			if !c.isInconclusive {
				expectText(t, preview, "/n/new: 3 clusters: unknown")
				expectText(t, problem, "3 of 3 clusters rejected the change; nothing was changed")
				return
			}
			expectText(t, preview, "inconclusive, because an earlier manifest may resolve this rejection")
			expectText(t, problem, "")
			expectText(t, s.log(), " new was inconclusive in shop-00, shop-01 and shop-02")
			expectText(t, strings.Join(w.storedDiff(t, s).Summary(), "\n"), diff.NoteFromManifest)
		})
	}
}

func TestPreflightAndDiff_RejectMalformedManifestInNewNamespace(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		const namespace = `{"apiVersion":"v1","kind":"Namespace","metadata":{"name":"new"}}`
		const malformed = `{"apiVersion":"v1","kind":"Service","metadata":{"name":"a","namespace":"new"},"invalid":1}`
		expectText(t, strings.Join(w.preview(t, namespace, malformed).Summary(), "\n"),
			`the dry run was rejected: unknown field "invalid"`)
		expectText(t, w.rollOut(t, deployStage(applyCommand(namespace), applyCommand(malformed))),
			"nothing was changed", `unknown field "invalid"`)
	})
}

func TestPreflight_AcceptsDeleteOfSeveralObjectsWithoutDryRunSupport(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		unsupported := serverError("BadRequest", `admission webhook "audit" does not support dry run`)
		unsupported.Failures = append(unsupported.Failures, unsupported.Failures[0])
		w.intercept = func(_ string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
			if op.GetRehearsal() != nil {
				return unsupported, "", nil
			}
			return nil, "", nil
		}
		s := newStage("Delete", inNamespace("delete configMap -l app=a"))
		w.mustRollOut(t, s)
		expectText(t, s.log(), "was inconclusive in shop-00, shop-01 and shop-02")
	})
}

func TestPreflight_LeavesInconclusiveStepToCanary(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.intercept = func(_ string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
			if dryRun := op.GetRehearsal(); dryRun != nil {
				op = dryRun.GetOperation()
			}
			if strings.Contains(string(kube.Manifests(op)), "30080") {
				return serverError("Invalid", portIsTaken), "", nil
			}
			return nil, "", nil
		}
		s := deployStage(applyCommand(serviceWithPort("old", "30081")), applyCommand(serviceWithPort("new", "30080")))
		expectText(t, w.rollOut(t, s), "stopped in wave 1 of 3 (1 of 3 clusters changed", "already allocated")
	})
}

func TestSync_TriesInconclusiveDeployOnlyWithoutOtherApplications(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.mustRollOut(t, deployStage(applyCommand(serviceWithPort("old", "30081")),
			applyCommand(serviceWithPort("new", "30080"))))
		w.mustRollOut(t, deployStage(applyCommand(strings.Replace(configMap("a", "1"), `"n"`, `"other"`, 1))))
		w.addMember()
		w.rejectDryRunsOf("new", serverError("BadRequest", hostIsTaken))
		nameField := func(o kube.Object) any { return o.Ref().Name }

		w.sync(t)
		w.expect(t, "configmap/other/a", "1 1 1 1", dataField)
		w.expect(t, "service/n/new", "new new new -", nameField)

		expectText(t, w.sync(t).Error, "")
		w.expect(t, "service/n/new", "new new new new", nameField)
	})
}

// allocateNodePorts makes the members reject a Service whose node port another Service has.
func (w *fixture) allocateNodePorts() {
	w.intercept = func(member string, op *linkv1.Operation) (outcome *linkv1.Outcome, _ string, _ error) {
		if dryRun := op.GetRehearsal(); dryRun != nil {
			op = dryRun.GetOperation()
		}
		request := string(kube.Manifests(op)) + string(op.GetPatch().GetPatch())
		name := op.GetPatch().GetName()
		if len(kube.Manifests(op)) > 0 {
			name = fromJSON(request).Ref().Name
		}
		w.withLock(func() {
			for _, o := range w.clusters[member].objects {
				port := o.NestedObject("spec").StringField("nodePort")
				if o.Ref().Name != name && strings.Contains(request, `"nodePort":"`+port) {
					outcome = serverError("Invalid", portIsTaken)
				}
			}
		})
		return outcome, "", nil
	}
}

func TestRollback_OfMovedNodePortSuggestsStepThatWorks(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.allocateNodePorts()
		w.mustRollOut(t, deployStage(applyCommand(serviceWithPort("old", "30080"))))
		w.mustRollOut(t, deployStage(applyCommand(serviceWithPort("old", "30081")),
			applyCommand(serviceWithPort("new", "30080"))))

		expectText(t, w.rollBack(t, revert.RollbackOptions{}), "already allocated")
		expectText(t, w.newestRollout(t).Rollback.NextStep("rollback"), "or remove the cause")

		w.kubectl("*", inNamespace("delete service/new"))
		w.rollBack(t, revert.RollbackOptions{})
		w.expect(t, "service/n/old", "30080 30080 30080",
			func(o kube.Object) any { return o.NestedObject("spec")["nodePort"] })
	})
}

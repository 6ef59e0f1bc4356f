package group

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/group/revert"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

const previewKey = "configmap/new/preview"

// runWithPreview runs a subtest after the deploys of a Namespace with a ConfigMap, and of web.
func runWithPreview(t *testing.T, name string, test func(t *testing.T, w *fixture)) {
	t.Helper()
	runWithFixture(t, name, func(t *testing.T, w *fixture) {
		w.mustRollOut(t, deployStage(
			applyCommand(`{"apiVersion":"v1","kind":"Namespace","metadata":{"name":"new","labels":{"pr":"1"}}}`),
			applyCommand(strings.Replace(configMap("preview", "1"), `"n"`, `"new"`, 1))))
		w.mustRollOut(t, deployStage(applyWeb("1")))
		test(t, w)
	})
}

func deletePreview() *stage {
	return newStage("Delete", command{args: "delete namespace/new --ignore-not-found"})
}

func TestDesiredState_ForgetsContentsOfNamespace(t *testing.T) {
	for _, args := range []string{"delete namespace/new", "-n new delete ns/new", "delete namespace -l pr=1"} {
		runWithPreview(t, args, func(t *testing.T, w *fixture) {
			w.mustRollOut(t, newStage("Delete", command{args: args}))
			w.addMember()
			w.expectSync(t, "- - - ok")
			w.expectBehind(t, "- - - -")
		})
	}
	runWithPreview(t, "manifests without a namespace", func(t *testing.T, w *fixture) {
		apply := func(name string) *stage {
			return deployStage(applyCommand(strings.Replace(configMap(name, "1"), `,"namespace":"n"`, "", 1)))
		}
		w.mustRollOut(t, apply("preview"))
		w.intercept = func(name string, op *linkv1.Operation) (outcome *linkv1.Outcome, text string, _ error) {
			if op = proto.CloneOf(op); op.GetApply() != nil {
				op.GetApply().Namespace = newNamespace
				w.withLock(func() { outcome, text = w.clusters[name].run(op) })
			}
			return outcome, text, nil
		}
		w.mustRollOut(t, apply("inside"))
		w.intercept = nil
		w.mustRollOut(t, deletePreview())
		w.addMember()
		w.expectSync(t, "- - - ok,ok")
		w.expect(t, "configmap/default/preview", "1 1 1 1", dataField)
	})
	runWithPreview(t, "missed", func(t *testing.T, w *fixture) {
		w.rollOutWithout(t, "shop-01", deletePreview())
		w.expectSync(t, "- NotDeleted,NotDeleted -")
		w.mustRollOut(t, deletePreview())
		w.expectBehind(t, "- - -")
	})
	runWithPreview(t, "rolled back", func(t *testing.T, w *fixture) {
		w.mustRollOut(t, deletePreview())
		expectText(t, w.rollBack(t, revert.RollbackOptions{}), "its data cannot be restored")
		w.expectBehind(t, "- - -")
		w.expectSync(t, "- - -")
	})
	runWithPreview(t, "left behind by an older bridge", func(t *testing.T, w *fixture) {
		w.dropReleases(t)
		w.kubectl("*", deletePreview().commands...)
		delete(w.desired, [2]string{"shops", "namespace//new"})
		w.kubectl("shop-01", inNamespace("delete deployment/web"))
		w.expectSync(t, "ResourceNotFound ResourceNotFound,ok ResourceNotFound")
		w.mustRollOut(t, deletePreview())
		w.expectSync(t, "- - -")
	})
}

func TestDesiredState_ForgetsResourcesOfCRD(t *testing.T) {
	for _, plural := range []string{"widgets", "widgetry"} {
		runWithFixture(t, plural, func(t *testing.T, w *fixture) {
			w.mustRollOut(t, deployStage(applyCommand(`{"apiVersion":"apiextensions.k8s.io/v1",`+
				`"kind":"CustomResourceDefinition","metadata":{"name":"`+plural+`.example.com"},`+
				`"spec":{"group":"example.com","names":{"kind":"Widget"}}}`), applyWeb("1"),
				applyCommand(`{"apiVersion":"example.com/v1","kind":"Widget","metadata":{"name":"a"}}`)))
			w.mustRollOut(t, newStage("Delete", command{args: "delete crd/" + plural + ".example.com"}))
			w.addMember()
			w.expectSync(t, "- - - ok")
		})
	}
}

func TestSync_ContinuesWithoutRejectedApplication(t *testing.T) {
	for name, isRejected := range map[string]func(*linkv1.Operation) bool{
		"read":    func(op *linkv1.Operation) bool { return op.GetGet().GetName() == "preview" },
		"dry run": func(op *linkv1.Operation) bool { return strings.Contains(op.GetRehearsal().String(), "preview") },
	} {
		runWithPreview(t, name, func(t *testing.T, w *fixture) {
			w.addMember()
			w.intercept = func(member string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
				if member == "shop-03" && isRejected(op) {
					return serverError("Forbidden", "denied by policy"), "", nil
				}
				return nil, "", nil
			}
			w.syncAutomatically(t, time.Minute)
			w.expect(t, webKey, "1 1 1 1", imageField)
			w.expect(t, "namespace//new", "1 1 1 -", func(o kube.Object) any { return o.Labels()["pr"] })
			w.expectBehind(t, "- - - Forbidden", previewKey)
			w.intercept = nil
			w.expectSync(t, "- - - ok,ok")
		})
	}
}

func TestDesiredState_IsOutdatedIfTargetsDiffer(t *testing.T) {
	for operation, args := range map[string]string{"Delete": "delete", "Scale": "scale --replicas=1"} {
		runWithFixture(t, operation, func(t *testing.T, w *fixture) {
			w.mustRollOut(t, deployStage(applyWeb("1"), applyCommand(workload("Deployment", "api", "1"))))
			s := newStage(operation)
			s.planFor = func(member string) ([]command, error) {
				name := map[bool]string{true: "api", false: "web"}[member == "shop-01"]
				return []command{inNamespace(args + " deployment/" + name)}, nil
			}
			w.mustRollOut(t, s)
			w.expectIdleSync(t, "deployment/n/api", webKey)
		})
	}
}

func TestSync_SkipsReleaseThatItsRecipientsReject(t *testing.T) {
	runWithPreview(t, "deleted by hand", func(t *testing.T, w *fixture) {
		w.kubectl("*", inNamespace("delete deployment/web"))
		w.addMember()
		w.intercept = func(member string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
			if member != "shop-03" && op.GetRehearsal() != nil {
				return serverError("Forbidden", "denied by policy"), "", nil
			}
			return nil, "", nil
		}
		w.expectSync(t, "Forbidden Forbidden Forbidden ok,ok,MembersDisagree")
	})
}

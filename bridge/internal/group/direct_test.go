package group

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/core/operations"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/revert"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file tests the changes that reach a member through its own account.

// runDirectly runs a command through a member's account, and records it as the router does.
func (w *fixture) runDirectly(t *testing.T, member string, c command) {
	t.Helper()
	time.Sleep(time.Second)
	w.edit(member, func(cluster *fakeCluster) {
		op := c.op()
		p, err := plan.New([]*linkv1.Operation{op}, "", nil)
		must.NoError(t, err)
		var outcome *linkv1.Outcome
		for _, step := range p.Steps { // The fake cluster applies one manifest at a time.
			if outcome, _ = cluster.run(step.Op); len(outcome.GetFailures()) > 0 {
				t.Fatalf("%s: %v", c.args, outcome)
			}
		}
		_, verb, target := operations.VerbAndTarget(t.Context(), op)
		w.operations = append(w.operations, store.Operation{ID: "direct", Account: member, Verb: verb, Target: target,
			ObjectKeys: operations.ObjectKeys(op, outcome), Outcome: "succeeded", Started: time.Now().UnixMilli()})
	})
}

func customResource(group, value string) string {
	return `{"apiVersion":"` + group + `/v1","kind":"Gadget","metadata":{"name":"a","namespace":"n"},` +
		`"data":{"a":"` + value + `"}}`
}

func TestWaitingRollback_KeepsLaterDirectDeploy(t *testing.T) {
	config := func(value string) []command { return []command{applyCommand(configMap("a", value))} }
	gadget := func(value string) []command { return []command{applyCommand(customResource("example.com", value))} }
	const configKey, gadgetKey = "configmap/n/a", "gadget.example.com/n/a"
	const namespace = `{"apiVersion":"v1","kind":"Namespace","metadata":{"name":"n"}}`
	for name, c := range map[string]struct {
		release           func(value string) []command
		direct, key, want string
	}{
		"one manifest":      {config, configMap("a", "2"), configKey, "2 1 1"},
		"second manifest":   {config, configMap("other", "1") + configMap("a", "2"), configKey, "2 1 1"},
		"custom resource":   {gadget, customResource("example.com", "2"), gadgetKey, "2 1 1"},
		"another API group": {gadget, customResource("example.org", "2"), gadgetKey, "1 1 1"},
		"part of the release": {func(v string) []command { return append(config(v), applyWeb(v)) },
			configMap("a", "2"), configKey, "2 1 1"},
		"shared namespace": {func(v string) []command { return append(config(v), applyCommand(namespace)) },
			namespace + configMap("other", "1"), configKey, "1 1 1"},
	} {
		runWithFixture(t, name, func(t *testing.T, w *fixture) {
			w.mustRollOut(t, deployStage(c.release("1")...))
			w.mustRollOut(t, deployStage(c.release("2")...))
			w.setOutage("shop-00", accountFrozen)
			expectText(t, w.rollBack(t, revert.RollbackOptions{}), "1 waiting")
			w.setOutage("shop-00", noOutage)
			w.runDirectly(t, "shop-00", applyCommand(c.direct))
			w.runRollbacks(t, time.Minute)
			w.expect(t, c.key, c.want, dataField)
		})
	}
}

func TestSync_KeepsDirectChangeWhateverItsTargetSays(t *testing.T) {
	for name, c := range map[string]command{
		"second manifest": applyCommand(configMap("other", "1") + workload("Deployment", "web", "hotfix")),
		"delete":          inNamespace("delete deploy/web"),
	} {
		runWithFixture(t, name, func(t *testing.T, w *fixture) {
			w.mustRollOut(t, deployStage(applyWeb("1")))
			w.runDirectly(t, "shop-01", c)
			w.operations[0].Target = "reworded"
			w.expectSync(t, "- Superseded -", "through the account")
		})
	}
}

func TestSync_KeepsDeleteDespiteDeployToUnknownNamespace(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.mustRollOut(t, deployStage(applyCommand(configMap("a", "1"))))
		w.runDirectly(t, "shop-01", inNamespace("delete configmap/a"))
		w.runDirectly(t, "shop-01", applyCommand(`{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"a"}}`))
		w.expectSync(t, "- Superseded -", "(delete) through the account")
	})
}

func TestWaitingRollback_NamesWhatDirectDeployLeavesBehind(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		var s *stage
		for _, value := range []string{"1", "2"} {
			s = deployStage(applyCommand(configMap("a", value)), applyCommand(configMap("b", value)))
			w.mustRollOut(t, s)
		}
		w.setOutage("shop-00", accountFrozen)
		expectText(t, w.rollBack(t, revert.RollbackOptions{}), "1 waiting")
		w.setOutage("shop-00", noOutage)
		w.runDirectly(t, "shop-00", applyCommand(configMap("b", "2")))
		w.runRollbacks(t, time.Minute)
		w.expect(t, "configmap/n/b", "2 1 1", dataField)
		expectText(t, toJSON(w.storedRollback(s.id).FindMember("shop-00")), `"name":"a"`, "also deploys it")
	})
}

func TestSync_KeepsDeleteOfNamespaceOrCRD(t *testing.T) {
	const namespace = `{"apiVersion":"v1","kind":"Namespace","metadata":{"name":"n","labels":{"pr":"1"}}}`
	crd := func(name string) string {
		return `{"apiVersion":"apiextensions.k8s.io/v1","kind":"CustomResourceDefinition",` +
			`"metadata":{"name":"` + name + `"}}`
	}
	widget := applyCommand(`{"apiVersion":"example.com/v1","kind":"Widget","metadata":{"name":"a"}}`)
	for name, c := range map[string]struct {
		container, args string
		content         command
	}{
		"namespace":        {namespace, "delete ns/n", applyWeb("1")},
		"selector":         {namespace, "delete namespace -l pr=1", applyWeb("1")},
		"CRD":              {crd("widgets.example.com"), "delete crd/widgets.example.com", widget},
		"irregular plural": {crd("widgetry.example.com"), "delete crd/widgetry.example.com", widget},
	} {
		runWithFixture(t, name, func(t *testing.T, w *fixture) {
			w.kubectl("*", applyCommand(c.container))
			w.mustRollOut(t, deployStage(c.content))
			w.runDirectly(t, "shop-01", command{args: c.args})
			w.runDirectly(t, "shop-01", applyCommand(c.container))
			w.expectSync(t, "- Superseded -", "(delete) through the account")
		})
	}

	run := func(name string, test func(t *testing.T, w *fixture)) {
		runWithFixture(t, name, func(t *testing.T, w *fixture) {
			w.kubectl("*", applyCommand(namespace))
			w.mustRollOut(t, deployStage(applyWeb("1")))
			test(t, w)
		})
	}
	run("in every member", func(t *testing.T, w *fixture) {
		for _, name := range []string{"shop-00", "shop-01", "shop-02"} {
			w.runDirectly(t, name, command{args: "delete ns/n"})
		}
		w.addMember()
		w.expectSync(t, "Superseded Superseded Superseded MembersDisagree")
	})
	run("through another group", func(t *testing.T, w *fixture) {
		w.rollOutToHotfixGroup(t, newStage("Delete", command{args: "delete ns/n"}))
		w.expectSync(t, "- Superseded -")
	})
	run("before the deploy", func(t *testing.T, w *fixture) {
		w.runDirectly(t, "shop-01", command{args: "delete ns/n"})
		time.Sleep(time.Millisecond)
		w.mustRollOut(t, deployStage(applyWeb("2")))
		w.kubectl("shop-01", inNamespace("delete deployment/web"))
		w.expectSync(t, "- ok -")
	})
	run("another namespace", func(t *testing.T, w *fixture) {
		w.kubectl("shop-01", applyCommand(strings.Replace(namespace, `"n"`, `"other"`, 1)),
			inNamespace("delete deployment/web"))
		w.runDirectly(t, "shop-01", command{args: "delete ns/other"})
		w.expectSync(t, "- ok -")
	})
}

func TestSync_KeepsDeleteOfDefaultNamespaceOfAccount(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.kubectl("*", applyCommand(`{"apiVersion":"v1","kind":"Namespace","metadata":{"name":"n"}}`))
		w.intercept = func(name string, op *linkv1.Operation) (outcome *linkv1.Outcome, text string, _ error) {
			if op = proto.CloneOf(op); op.GetApply() != nil {
				op.GetApply().Namespace = "n"
				w.withLock(func() { outcome, text = w.clusters[name].run(op) })
			}
			return outcome, text, nil
		}
		w.mustRollOut(t, deployStage(applyCommand(strings.Replace(configMap("a", "1"), `,"namespace":"n"`, "", 1))))
		w.runDirectly(t, "shop-01", command{args: "delete ns/n"})
		w.sync(t)
		w.expect(t, "configmap/n/a", "1 - 1", dataField)
	})
}

package pipelines

import (
	"context"
	"encoding/json"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"

	"github.com/fairlead/fairlead/integration/internal/orca"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

// ruleGroup returns the API group whose widgets have a CEL rule. Each account has its own, because CRDs are
// cluster-scoped.
func ruleGroup(account string) string { return account + ".rules.example.test" }

// deployWidget starts a pipeline that deploys a widget and its CRD, which has a status subresource.
func (c *testCase) deployWidget(widget object) string {
	c.t.Helper()
	crd := c.widgetCRD()
	crd.at("spec")["versions"].([]object)[0].at("subresources", "status")
	return c.start(c.deploy(crd, widget))
}

func (c *testCase) awaitedWidget() object {
	return c.widget("red").withAnnotation("fairlead.io/wait", "true")
}

func (c *testCase) widgets(n int) dynamic.ResourceInterface {
	resource := schema.GroupVersionResource{Group: c.widgetGroup(), Version: "v1", Resource: "widgets"}
	return c.clusters[n].dynamic.Resource(resource).Namespace(c.namespace)
}

// setWidgetStatus acts as the widget's controller. It waits until the widget exists in each of the clusters.
func (c *testCase) setWidgetStatus(status object, clusters ...int) {
	c.t.Helper()
	patch, err := json.Marshal(object{"status": status})
	must.NoError(c.t, err)
	for _, n := range clusters {
		must.NoError(c.t, testenv.Wait(c.ctx, func(ctx context.Context) error {
			_, err := c.widgets(n).Patch(ctx, "sample", types.MergePatchType, patch, metav1.PatchOptions{}, "status")
			return err
		}))
	}
}

func (c *testCase) expectNoWidgetAfterFirstWave() {
	c.t.Helper()
	for _, n := range c.members[1:] {
		if _, err := c.widgets(n).Get(c.ctx, "sample", metav1.GetOptions{}); !apierrors.IsNotFound(err) {
			c.t.Errorf("cluster %s: want no widget, got error %v", c.clusters[n].account, err)
		}
	}
}

func statusWithCondition(conditionType, status, message string) object {
	return object{"conditions": []object{
		{"type": conditionType, "status": status, "reason": "Reconciled", "message": message},
	}}
}

func customResourceBecomesReady(c *testCase) {
	id := c.deployWidget(c.awaitedWidget())
	c.setWidgetStatus(object{"observedGeneration": 1}, c.members[0])
	c.awaitDetails(id, "this kind has no built-in rule")
	c.setWidgetStatus(statusWithCondition("Ready", "False", "the paint is drying"), c.members[0])
	c.awaitDetails(id, "the paint is drying")
	c.expectNoWidgetAfterFirstWave()
	c.setWidgetStatus(statusWithCondition("Ready", "True", ""), c.members...)
	c.awaitStatus(id, orca.Succeeded)
}

func customResourceStalls(c *testCase) {
	id := c.deployWidget(c.awaitedWidget())
	c.setWidgetStatus(statusWithCondition("Ready", "True", ""), c.earlierMembers()...)
	c.setWidgetStatus(statusWithCondition("Stalled", "True", "red is sold out <b>${1+1}</b>"), c.lastMember())
	e := c.awaitStatus(id, orca.Terminal)
	c.t.Log(e)
	// Orca must not evaluate the expression, and Deck must show the markup as code.
	c.expectError(e, "`[^`]*red is sold out <b>\\$ \\{1\\+1\\}</b>[^`]*`")
	c.expectMemberNamed(e, c.lastMember())
}

// The widget has no annotation and no conditions, so only the rule can make the stage wait, succeed or fail.
func customResourceFollowsRule(c *testCase) {
	c.apiGroup = ruleGroup(c.account)
	id := c.deployWidget(c.widget("red"))
	c.setWidgetStatus(object{"phase": "Broken"}, c.members[0])
	e := c.awaitStatus(id, orca.Terminal)
	c.t.Log(e)
	c.expectError(e, "sample.*Broken")
	c.expectNoWidgetAfterFirstWave()

	c.setWidgetStatus(object{"phase": "Starting"}, c.members[0])
	id = c.deployWidget(c.widget("blue"))
	c.awaitDetails(id, "phase is Starting")
	c.setWidgetStatus(object{"phase": "Up"}, c.members...)
	c.awaitStatus(id, orca.Succeeded)
}

// Only a wave waits for a custom resource without an opt-in.
func customResourceHasNoOptIn(c *testCase) {
	c.awaitStatus(c.deployWidget(c.widget("red")), orca.Succeeded)
	c.setWidgetStatus(statusWithCondition("Stalled", "True", "red is sold out"), c.members...)
	blue := c.widget("blue")
	if c.isGroup() {
		id := c.deployWidget(blue)
		c.awaitDetails(id, "red is sold out")
		stalled := statusWithCondition("Stalled", "True", "blue is sold out")
		stalled["observedGeneration"] = 2
		c.setWidgetStatus(stalled, c.members[0])
		c.expectError(c.awaitStatus(id, orca.Terminal), "blue is sold out")

		blue = c.widget("blue").withAnnotation("fairlead.io/wait", "false")
	}
	c.awaitStatus(c.deployWidget(blue), orca.Succeeded)
	c.expectWidget("blue")
}

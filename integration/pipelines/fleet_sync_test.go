package pipelines

import (
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

// newMemberGetsPatch checks that an automatic sync copies a variable that a Patch stage added before the last deploy,
// and that the next deploy keeps it in every member.
func newMemberGetsPatch(c *testCase) {
	variable := corev1.EnvVar{Name: "PAYMENTS", Value: "off"}
	expectVariable := func(image string) {
		c.t.Helper()
		for _, n := range c.members {
			container := c.getDeployment(n).Spec.Template.Spec.Containers[0]
			if container.Image != image || !slices.Contains(container.Env, variable) {
				c.t.Errorf("%s has %s with %v, want %s with %v", c.clusters[n].account, container.Image, container.Env,
					image, variable)
			}
		}
	}
	container := object{"name": "main", "env": []object{{"name": variable.Name, "value": variable.Value}}}

	c.useOwnGroup(object{"accounts": c.accounts(canary, second), "syncOnConnect": true})
	c.runToSuccess(c.deploy(c.deployment("web:1")), c.onManifest("patchManifest", "deployment web").with(object{
		"source": "text", "options": object{"mergeStrategy": "strategic", "record": true},
		"patchBody": []object{{"spec": object{"template": object{"spec": object{"containers": []object{container}}}}}},
	}), c.deploy(c.deployment("web:2")))

	c.useOwnGroup(object{"syncOnConnect": true})
	must.NoError(c.t, testenv.Wait(must.Context(c.t, 3*time.Minute), func(ctx context.Context) error {
		web, err := c.clusters[third].kube.AppsV1().Deployments(c.namespace).Get(ctx, "web", metav1.GetOptions{})
		if err != nil {
			return err
		}
		if ready := web.Status.ReadyReplicas; ready < *web.Spec.Replicas {
			return fmt.Errorf("the new member has %d ready pods", ready)
		}
		return nil
	}))
	expectVariable("web:2")
	c.runCLI(0, "group", "drift", c.account)

	c.runToSuccess(c.deploy(c.deployment("web:3")))
	expectVariable("web:3")
}

package node

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/dynamic"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

const previousRelease = "previous"

// testCase is one deploy of a workload.
type testCase struct {
	*suite
	workload

	t   *testing.T
	ctx context.Context
	// id names the resource, and the group and the namespace if the case has its own. It is random, so that no expected
	// reason can match it.
	id       string
	image    string
	resource json.RawMessage
	// members start with the canary.
	members []testenv.KubeCluster
}

// verdict is the result of a deploy.
type verdict struct {
	green   bool
	message string
	// changed lists the accounts that have the new release afterward.
	changed  []string
	duration time.Duration
}

// newCase prepares the members for a workload, and deletes the workload when the test ends.
func (s *suite) newCase(t *testing.T, w workload, members []testenv.KubeCluster) *testCase {
	t.Helper()
	c := &testCase{suite: s, workload: w, t: t, ctx: must.Context(t, caseTimeout), members: slices.Clone(members),
		id: "case-" + strings.ToLower(rand.Text()[:8]), image: members[0].Image}
	if c.image == "" {
		c.image = "example.test/simulated:" + w.Tag
	} else if w.Tag == "missing" {
		c.image += "-missing"
	}
	namespace := ""
	if w.Alone || w.Needs != nil {
		namespace = c.id
		c.useOwnNamespace()
	}
	c.resource = w.manifest(t, namespace, c.id, c.image)
	for _, member := range c.members {
		client, _ := c.clientFor(member.Namespace, c.resource)
		c.deleteLater(client)
		if w.RollsBack > 0 {
			c.create(member.Namespace, workload{Name: previousRelease, Kind: w.Kind}.manifest(t, "", c.id, c.image))
			must.NoError(t, c.awaitPods(c.ctx, member.Namespace, previousRelease, 1))
		}
	}
	return c
}

func (c *testCase) useOwnNamespace() {
	c.members = c.members[:1]
	c.members[0].Namespace = c.id
	c.deleteLater(c.create("", marshal(c.t, object{"apiVersion": "v1", "kind": "Namespace", "metadata": object{
		"name": c.id, "labels": object{"pod-security.kubernetes.io/enforce": "baseline"},
	}})))
	if c.Needs != nil {
		c.create(c.id, marshal(c.t, c.Needs))
	}
}

// clientFor parses a manifest, and returns the client for its kind.
func (c *testCase) clientFor(namespace string, manifest []byte) (dynamic.ResourceInterface, unstructured.Unstructured) {
	var parsed unstructured.Unstructured
	must.NoError(c.t, parsed.UnmarshalJSON(manifest))
	resource, _ := meta.UnsafeGuessKindToResource(parsed.GroupVersionKind())
	return c.dynamic.Resource(resource).Namespace(namespace), parsed
}

// create creates a resource without Fairlead, and returns the client for its kind.
func (c *testCase) create(namespace string, manifest []byte) dynamic.ResourceInterface {
	client, parsed := c.clientFor(namespace, manifest)
	_, err := client.Create(c.ctx, &parsed, metav1.CreateOptions{})
	must.NoError(c.t, err)
	return client
}

// deleteLater deletes the resource that is named after the case when the test ends.
func (c *testCase) deleteLater(client dynamic.ResourceInterface) {
	c.t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		err := client.Delete(ctx, c.id,
			metav1.DeleteOptions{PropagationPolicy: new(metav1.DeletePropagationBackground)})
		if !apierrors.IsNotFound(err) {
			must.NoError(c.t, err)
		}
	})
}

// deployWithCLI deploys to a new group of the members with "fairlead kubectl".
func (c *testCase) deployWithCLI(otherManifests ...[]byte) verdict {
	c.createGroup(c.t, c.id, c.members, c.workload)
	return c.observe(func() (bool, string) {
		bridge := c.env.Bridges[0]
		command := exec.CommandContext(c.ctx, c.cli, "--bridge", bridge.Admin, "--token-file", bridge.AdminTokenFile,
			"kubectl", c.id, "--", "apply", "-o", "json", "-f", "-")
		command.Stdin = bytes.NewReader(bytes.Join(append([][]byte{c.resource}, otherManifests...), []byte("\n")))
		_, err := command.Output()
		must.NoError(c.t, c.ctx.Err())
		if exit, ok := errors.AsType[*exec.ExitError](err); ok {
			return false, strings.TrimSpace(string(exit.Stderr))
		}
		must.NoError(c.t, err)
		return true, ""
	})
}

// observe runs a deploy together with the workload's interference, and reads the result from the cluster.
func (c *testCase) observe(deploy func() (green bool, message string)) (v verdict) {
	ctx, cancel := context.WithCancel(c.ctx)
	defer cancel()
	interfered := make(chan error, 1)
	go func() { interfered <- c.interfere(ctx) }()
	started := time.Now()
	v.green, v.message = deploy()
	v.duration = time.Since(started)
	cancel()
	if err := <-interfered; err != nil {
		c.t.Errorf("%s did not complete during the deploy: %v", c.During, err)
	}
	for _, member := range c.members {
		client, _ := c.clientFor(member.Namespace, c.resource)
		live, err := client.Get(c.ctx, c.id, metav1.GetOptions{})
		if apierrors.IsNotFound(err) {
			continue
		}
		must.NoError(c.t, err)
		labels, _, err := unstructured.NestedStringMap(live.Object, "spec", "template", "metadata", "labels")
		if must.NoError(c.t, err); labels[releaseLabel] == c.Name {
			v.changed = append(v.changed, member.Account)
		}
	}
	c.t.Logf("%s: green %t after %.0fs, changed %v: %s", c.Name, v.green, v.duration.Seconds(), v.changed, v.message)
	return v
}

// expectReason asserts that the deploy succeeded everywhere, or that it failed with the workload's reason.
func (c *testCase) expectReason(v verdict) {
	c.t.Helper()
	switch {
	case c.Reason == "":
		if !v.green || len(v.changed) != len(c.members) {
			c.t.Errorf("a healthy release did not succeed on all %d members", len(c.members))
		}
	case v.green:
		c.t.Errorf("a failing release is green, and reached %v", v.changed)
	case !regexp.MustCompile(c.Reason).MatchString(v.message):
		c.t.Errorf("the error does not match %q", c.Reason)
	case c.FailAfter == "" && strings.Contains(v.message, "not healthy after"):
		c.t.Error("the rollout timed out instead of failing early")
	}
}

// expectRollout is expectReason for a group. A failing release must also be rolled back or remain only on the canary.
func (c *testCase) expectRollout(v verdict) {
	c.t.Helper()
	c.expectReason(v)
	switch {
	case c.Reason == "" || v.green:
	case c.RollsBack > 0:
		want := fmt.Sprintf("rolled back %[1]d of %[1]d ", c.RollsBack)
		if len(v.changed) > 0 || !strings.Contains(v.message, want) {
			c.t.Fatalf("want %q and no changed member, got %v", want, v.changed)
		}
		for _, member := range c.members {
			must.NoError(c.t, c.awaitPods(c.ctx, member.Namespace, previousRelease, 1))
		}
	case !strings.Contains(v.message, "in wave 1 ") || !slices.Equal(v.changed, []string{c.members[0].Account}):
		c.t.Errorf("want a failure in wave 1 that changes only the canary, got changes in %v", v.changed)
	}
}

func (c *testCase) podSelector() metav1.ListOptions {
	return metav1.ListOptions{LabelSelector: "app=" + c.id}
}

// awaitPods waits until the workload has exactly count pods, all of which are ready and belong to the release.
func (c *testCase) awaitPods(ctx context.Context, namespace, release string, count int) error {
	return poll(ctx, fmt.Sprintf("%d ready pods of release %s", count, release), func() (bool, error) {
		pods, err := c.kube.CoreV1().Pods(namespace).List(ctx, c.podSelector())
		return err == nil && len(pods.Items) == count && !slices.ContainsFunc(pods.Items, func(pod corev1.Pod) bool {
			return !isReady(&pod) || pod.Labels[releaseLabel] != release
		}), err
	})
}

func isReady(pod *corev1.Pod) bool {
	return pod.DeletionTimestamp == nil && slices.ContainsFunc(pod.Status.Conditions, func(c corev1.PodCondition) bool {
		return c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue
	})
}

// poll waits until done reports true, and retries errors. It polls less often than testenv.Wait, because many cases
// wait for minutes.
func poll(ctx context.Context, what string, done func() (bool, error)) error {
	for {
		ok, err := done()
		if ok {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("waiting for %s: %w", what, errors.Join(ctx.Err(), err))
		case <-time.After(time.Second):
		}
	}
}

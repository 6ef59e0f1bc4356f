package node

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"path"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fairlead/fairlead/integration/internal/orca"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/wake"
	"github.com/fairlead/fairlead/testenv"
)

const (
	releasePipeline = "release"
	outsidePipeline = "outside"
	requestInterval = 250 * time.Millisecond
)

// traffic counts a developer's pipelines and view requests, which run until the test ends. Any failure fails the test.
type traffic struct{ pipelines, views atomic.Int64 }

func (f *handoverFixture) startTraffic(t *testing.T) *traffic {
	setupCtx := must.Context(t, caseTimeout)
	f.savePipeline(t, releasePipeline, f.releaseManifests()...)
	f.savePipeline(t, outsidePipeline, object{"apiVersion": "v1", "kind": "ConfigMap",
		"metadata": object{"name": "outside", "namespace": "default"}})
	for _, request := range []func(context.Context) error{f.release, f.checkView} {
		// Gate, Fiat and Clouddriver's first poll need time to learn of the account and its custom kind.
		must.NoError(t, poll(setupCtx, "the first success", func() (bool, error) {
			err := request(setupCtx)
			if err != nil {
				t.Log(err)
			}
			return err == nil, err
		}))
	}

	counts := &traffic{}
	var running sync.WaitGroup
	repeat := func(count *atomic.Int64, request func(context.Context) error) {
		for range wake.NowAndEvery(t.Context(), requestInterval) {
			if err := request(t.Context()); err != nil && t.Context().Err() == nil {
				t.Errorf("at %s: %v", time.Now().Format(time.TimeOnly), err)
			}
			count.Add(1)
		}
	}
	running.Go(func() { repeat(&counts.pipelines, f.release) })
	running.Go(func() { repeat(&counts.views, f.checkView) })
	t.Cleanup(func() {
		running.Wait()
		t.Logf("%d pipelines and %d view requests", counts.pipelines.Load(), counts.views.Load())
	})
	return counts
}

// awaitPipelines waits until a pipeline has both started and ended.
func (c *traffic) awaitPipelines(t *testing.T) {
	t.Helper()
	want := c.pipelines.Load() + 2
	must.NoError(t, poll(must.Context(t, caseTimeout), "two pipelines", func() (bool, error) {
		return c.pipelines.Load() >= want, nil
	}))
}

// releaseManifests returns manifests without a namespace. Each run changes them, but not their pods.
func (f *handoverFixture) releaseManifests() []object {
	metadata := object{"name": "web", "annotations": object{"example.com/execution": "${execution.id}"}}
	labels := object{"app": "web"}
	container := object{"name": "web", "image": f.env.Clusters[0].Image, "command": []string{"sleep", "86400"}}
	template := object{"metadata": object{"labels": labels}, "spec": object{"containers": []any{container}}}
	return []object{
		{"apiVersion": "apps/v1", "kind": "Deployment", "metadata": metadata,
			"spec": object{"selector": object{"matchLabels": labels}, "template": template}},
		{"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "Role", "metadata": metadata,
			"rules": []object{{"apiGroups": []string{""}, "resources": []string{"pods"}, "verbs": []string{"get"}}}},
		{"apiVersion": "example.com/v1", "kind": "Widget", "metadata": metadata,
			"spec": object{"template": object{"metadata": object{}}}},
	}
}

func (f *handoverFixture) savePipeline(t *testing.T, name string, manifests ...object) {
	t.Helper()
	stage := object{"type": "deployManifest", "refId": "0", "name": "Deploy", "account": movedAccount,
		"cloudProvider": "kubernetes", "source": "text", "moniker": object{"app": application}, "manifests": manifests}
	pipeline := object{"application": application, "name": name, "stages": []any{stage}}
	must.NoError(t, testenv.Wait(must.Context(t, caseTimeout), func(ctx context.Context) error {
		return f.env.Front50.REST(testenv.DeveloperUser).Do(ctx, http.MethodPost, "/pipelines", pipeline, nil)
	}))
}

func (f *handoverFixture) runPipeline(ctx context.Context, name string) (*orca.Execution, error) {
	var started struct{ Ref string }
	if err := f.gate.Do(ctx, http.MethodPost, "/pipelines/"+application+"/"+name, object{}, &started); err != nil {
		return nil, err
	}
	return orca.NewClient(f.env).Wait(ctx, path.Base(started.Ref), (*orca.Execution).Finished)
}

func (f *handoverFixture) release(ctx context.Context) error {
	e, err := f.runPipeline(ctx, releasePipeline)
	if err == nil && e.Status != orca.Succeeded {
		return fmt.Errorf("a pipeline ended as %s", e)
	}
	return err
}

// checkView returns an error unless Deck's Clusters tab shows exactly the account's one pod.
func (f *handoverFixture) checkView(ctx context.Context) error {
	var groups []struct {
		Account, Region string
		Instances       []any
	}
	if err := f.gate.Get(ctx, "/applications/"+application+"/serverGroups", &groups); err != nil {
		return err
	}
	pods := 0
	for _, g := range groups {
		if g.Account != movedAccount {
			continue
		}
		if g.Region != f.namespace {
			return errors.New("the view has a server group in namespace " + g.Region)
		}
		pods += len(g.Instances)
	}
	if pods != 1 {
		return fmt.Errorf("the view has %d pods, want 1", pods)
	}
	return nil
}

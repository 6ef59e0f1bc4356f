// Package scenario provides the steps of the end-to-end test: deploy an application through Clouddriver's REST API,
// wait for it in the cached views, change it directly in the cluster, and wait for the change. `make demo` and the
// integration suites both use these steps.
package scenario

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"

	"github.com/fairlead/fairlead/testenv"
)

// Application is a sample application in one account.
type Application struct {
	REST      *testenv.REST
	Kube      kubernetes.Interface
	Account   string
	App       string
	Namespace string
}

// Manifests returns a Deployment, a Service that selects it, and a ConfigMap that it mounts, as a pipeline would deploy
// them.
func (s *Application) Manifests(replicas int, setting string) []map[string]any {
	labels := map[string]any{"app": s.App}
	meta := func(name string) map[string]any {
		return map[string]any{"name": name, "namespace": s.Namespace}
	}
	return []map[string]any{
		{"apiVersion": "v1", "kind": "ConfigMap", "metadata": meta(s.App + "-settings"),
			"data": map[string]any{"setting": setting}},
		{"apiVersion": "v1", "kind": "Service", "metadata": meta(s.App + "-front"),
			"spec": map[string]any{"selector": labels, "ports": []any{map[string]any{"port": 80, "targetPort": 8080}}}},
		{"apiVersion": "apps/v1", "kind": "Deployment", "metadata": meta(s.App + "-web"), "spec": map[string]any{
			"replicas": replicas,
			"selector": map[string]any{"matchLabels": labels},
			"template": map[string]any{
				"metadata": map[string]any{"labels": labels},
				"spec": map[string]any{
					"containers": []any{map[string]any{"name": "web", "image": "example.com/web:1",
						"readinessProbe": map[string]any{"tcpSocket": map[string]any{"port": 8080}},
						"volumeMounts":   []any{map[string]any{"name": "settings", "mountPath": "/settings"}}}},
					"volumes": []any{map[string]any{"name": "settings",
						"configMap": map[string]any{"name": s.App + "-settings"}}},
				},
			},
		}},
	}
}

// EnsureNamespace creates the application's namespace if it does not exist.
func (s *Application) EnsureNamespace(ctx context.Context) error {
	_, err := s.Kube.CoreV1().Namespaces().Create(ctx,
		&corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: s.Namespace}}, metav1.CreateOptions{})
	if apierrors.IsAlreadyExists(err) {
		return nil
	}
	return err
}

// Deploy deploys through POST /kubernetes/ops and returns how long the task took.
func (s *Application) Deploy(ctx context.Context, manifests ...map[string]any) (time.Duration, error) {
	task, took, err := s.REST.Run(ctx, testenv.Deploy(s.Account, s.App, manifests...))
	if err != nil {
		return took, err
	}
	if task.Status.Failed {
		return took, &TaskError{Task: task}
	}
	return took, nil
}

// TaskError is the error for a failed Clouddriver task.
type TaskError struct{ Task *testenv.Task }

func (e *TaskError) Error() string {
	lines := []string{e.Task.Status.Status}
	for _, h := range e.Task.History {
		lines = append(lines, h.Status)
	}
	return "task failed: " + strings.Join(lines, "; ")
}

// Views summarizes the application in Clouddriver's cached views.
type Views struct {
	// Managers, ServerGroups and LoadBalancers are names ("deployment NAME").
	Managers, ServerGroups, LoadBalancers []string
	// Instances counts the instances of all server groups, and Up counts the healthy instances.
	Instances, Up int
	// Balanced counts server groups behind the load balancers.
	Balanced int
}

// Views returns the cached views of the application in its account.
func (s *Application) Views(ctx context.Context) (Views, error) {
	var v Views
	app := url.PathEscape(s.App)
	var managers, groups, balancers []struct {
		Name           string
		Account        string
		InstanceCounts struct{ Total, Up int }
		ServerGroups   []struct{ Name, Account string }
	}
	for path, into := range map[string]any{"serverGroupManagers": &managers, "serverGroups": &groups,
		"loadBalancers": &balancers} {
		if err := s.REST.Get(ctx, "/applications/"+app+"/"+path, into); err != nil {
			var status *testenv.StatusError
			if errors.As(err, &status) && status.Code == 404 {
				continue // The application is not in the cache.
			}
			return v, err
		}
	}
	for _, m := range managers {
		if m.Account == s.Account {
			v.Managers = append(v.Managers, m.Name)
		}
	}
	for _, g := range groups {
		if g.Account == s.Account {
			v.ServerGroups = append(v.ServerGroups, g.Name)
			v.Instances += g.InstanceCounts.Total
			v.Up += g.InstanceCounts.Up
		}
	}
	for _, b := range balancers {
		if b.Account == s.Account {
			v.LoadBalancers = append(v.LoadBalancers, b.Name)
			v.Balanced += len(b.ServerGroups)
		}
	}
	return v, nil
}

// AwaitViews waits until the views satisfy want and returns how long that took.
func (s *Application) AwaitViews(ctx context.Context, want func(Views) error) (Views, time.Duration, error) {
	start := time.Now()
	var last Views
	err := testenv.Wait(ctx, func(ctx context.Context) error {
		v, err := s.Views(ctx)
		if err != nil {
			return err
		}
		last = v
		return want(v)
	})
	return last, time.Since(start), err
}

// Running returns a condition that requires one manager, one load balancer with a server group behind it, and n
// instances that are all up.
func Running(n int) func(Views) error {
	return func(v Views) error {
		if len(v.Managers) != 1 || len(v.LoadBalancers) != 1 || v.Balanced < 1 || v.Instances != n || v.Up != n {
			return fmt.Errorf("views show %+v, want %d instances up behind one load balancer", v, n)
		}
		return nil
	}
}

// Deleted is a condition that requires empty views.
func Deleted(v Views) error {
	if len(v.Managers)+len(v.ServerGroups)+len(v.LoadBalancers) > 0 {
		return fmt.Errorf("views still show %+v", v)
	}
	return nil
}

// ScaleDirectly sets the Deployment's replicas through the API server, bypassing Spinnaker.
func (s *Application) ScaleDirectly(ctx context.Context, replicas int) error {
	patch := fmt.Sprintf(`{"spec":{"replicas":%d}}`, replicas)
	_, err := s.Kube.AppsV1().Deployments(s.Namespace).Patch(ctx, s.App+"-web", types.MergePatchType, []byte(patch),
		metav1.PatchOptions{})
	return err
}

// SetLabel sets a label on the Service, bypassing Spinnaker. With AwaitLabel, it measures the cache lag of one resource
// without the delays of controllers and the scheduler.
func (s *Application) SetLabel(ctx context.Context, value string) error {
	patch := fmt.Sprintf(`{"metadata":{"labels":{"freshness":%q}}}`, value)
	_, err := s.Kube.CoreV1().Services(s.Namespace).Patch(ctx, s.App+"-front", types.MergePatchType, []byte(patch),
		metav1.PatchOptions{})
	return err
}

// AwaitLabel waits until the cached view has the label, and returns how long that took.
func (s *Application) AwaitLabel(ctx context.Context, value string) (time.Duration, error) {
	start := time.Now()
	err := testenv.Wait(ctx, func(ctx context.Context) error {
		var balancers []struct {
			Account string
			Labels  map[string]string
		}
		if err := s.REST.Get(ctx, "/applications/"+url.PathEscape(s.App)+"/loadBalancers", &balancers); err != nil {
			return err
		}
		for _, b := range balancers {
			if b.Account == s.Account && b.Labels["freshness"] == value {
				return nil
			}
		}
		return fmt.Errorf("the cached load balancer of %s does not have label freshness=%s yet", s.Account, value)
	})
	return time.Since(start), err
}

// Delete deletes the application's Deployment and Service through POST /kubernetes/ops.
func (s *Application) Delete(ctx context.Context) (time.Duration, error) {
	start := time.Now()
	for _, name := range []string{"deployment " + s.App + "-web", "service " + s.App + "-front"} {
		task, _, err := s.REST.Run(ctx, testenv.Op{"deleteManifest": map[string]any{
			"account": s.Account, "cloudProvider": "kubernetes", "location": s.Namespace, "manifestName": name,
			"options": map[string]any{"cascading": true},
		}})
		if err != nil {
			return time.Since(start), err
		}
		if task.Status.Failed {
			return time.Since(start), &TaskError{Task: task}
		}
	}
	return time.Since(start), nil
}

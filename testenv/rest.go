package testenv

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"strings"
	"time"

	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/fairlead/fairlead/testenv/testdb"
)

// REST is a client for Clouddriver's REST API that behaves like Orca and Deck.
type REST struct {
	// URL is the base URL.
	URL string
	// Client is used if set.
	Client *http.Client
	// Header is added to every request.
	Header http.Header
}

// REST returns a client for the environment's Clouddriver. It panics if the environment has no Clouddriver.
func (e *Env) REST() *REST { return &REST{URL: e.Clouddriver.URL} }

// RESTAs is like REST, but the client calls Clouddriver as user.
func (e *Env) RESTAs(user string) *REST { return newUserClient(e.Clouddriver.URL, user) }

// StatusError is a response with a status other than 2xx.
type StatusError struct {
	Method, Path string
	Code         int
	Body         string
}

func (e *StatusError) Error() string {
	return fmt.Sprintf("%s %s: %d %s", e.Method, e.Path, e.Code, strings.TrimSpace(e.Body))
}

// Do sends body as JSON and decodes the response into out. Both may be nil.
func (r *REST) Do(ctx context.Context, method, path string, body, out any) error {
	var content io.Reader
	if body != nil {
		encoded, err := json.Marshal(body)
		if err != nil {
			return err
		}
		content = bytes.NewReader(encoded)
	}
	request, err := http.NewRequestWithContext(ctx, method, r.URL+path, content)
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/json")
	maps.Copy(request.Header, r.Header)
	client := r.Client
	if client == nil {
		client = http.DefaultClient
	}
	response, err := client.Do(request)
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		return fmt.Errorf("%s %s: %w", method, path, err)
	}
	if response.StatusCode/100 != 2 {
		return &StatusError{Method: method, Path: path, Code: response.StatusCode, Body: string(text)}
	}
	if out == nil {
		return nil
	}
	if err := json.Unmarshal(text, out); err != nil {
		return fmt.Errorf("%s %s: %w in %.200s", method, path, err, text)
	}
	return nil
}

// Get sends a GET request. The caller must escape the path.
func (r *REST) Get(ctx context.Context, path string, out any) error {
	return r.Do(ctx, http.MethodGet, path, nil, out)
}

// Accounts returns the names of Clouddriver's accounts.
func (r *REST) Accounts(ctx context.Context) ([]string, error) {
	var accounts []struct {
		Name string `json:"name"`
	}
	if err := r.Get(ctx, "/credentials", &accounts); err != nil {
		return nil, err
	}
	names := make([]string, len(accounts))
	for i, account := range accounts {
		names[i] = account.Name
	}
	return names, nil
}

// Op is one operation of a request. It maps the operation's name, such as "deployManifest", to its description.
type Op map[string]any

// PostOps submits operations to the Kubernetes provider and returns the task ID.
func (r *REST) PostOps(ctx context.Context, ops ...Op) (string, error) {
	var out struct {
		ID string `json:"id"`
	}
	if err := r.Do(ctx, http.MethodPost, "/kubernetes/ops", ops, &out); err != nil {
		return "", err
	}
	if out.ID == "" {
		return "", errors.New("POST /kubernetes/ops: the answer names no task")
	}
	return out.ID, nil
}

// Task is a Clouddriver task.
type Task struct {
	ID            string           `json:"id"`
	ResultObjects []map[string]any `json:"resultObjects"`
	History       []TaskStatus     `json:"history"`
	Status        TaskStatus       `json:"status"`
}

// TaskStatus is a task's current status or an entry in its history. For a failed task, Status holds the reason.
type TaskStatus struct {
	Phase     string `json:"phase"`
	Status    string `json:"status"`
	Completed bool   `json:"completed"`
	Failed    bool   `json:"failed"`
}

// Task returns the task with the given ID.
func (r *REST) Task(ctx context.Context, id string) (*Task, error) {
	task := &Task{}
	return task, r.Get(ctx, "/task/"+id, task)
}

// WaitTask waits until a task completes. It returns no error for a failed task; check Task.Status.
func (r *REST) WaitTask(ctx context.Context, id string) (*Task, error) {
	var task *Task
	err := Wait(ctx, func(ctx context.Context) error {
		var err error
		if task, err = r.Task(ctx, id); err != nil {
			return err
		}
		if !task.Status.Completed {
			return fmt.Errorf("task %s: %s", id, task.Status.Status)
		}
		return nil
	})
	return task, err
}

// Run submits operations and waits for the task. It also returns the time from request to completion, with a precision
// of about WaitInterval.
func (r *REST) Run(ctx context.Context, ops ...Op) (*Task, time.Duration, error) {
	started := time.Now()
	id, err := r.PostOps(ctx, ops...)
	if err != nil {
		return nil, 0, err
	}
	task, err := r.WaitTask(ctx, id)
	return task, time.Since(started), err
}

// Deploy returns the operation that Orca sends to deploy manifests.
func Deploy(account, application string, manifests ...map[string]any) Op {
	return Op{"deployManifest": map[string]any{
		"account": account, "cloudProvider": "kubernetes", "source": "text",
		"moniker": map[string]any{"app": application}, "manifests": manifests,
		"optionalArtifacts": []any{}, "requiredArtifacts": []any{}, "enableTraffic": true,
		"trafficManagement":        map[string]any{"enabled": false, "options": map[string]any{"enableTraffic": false}},
		"skipExpressionEvaluation": false,
	}}
}

// Kube returns an admin client for cluster n.
func (e *Env) Kube(n int) (kubernetes.Interface, error) {
	return newKubeClient(e.Clusters[n].Kubeconfig)
}

func newKubeClient(kubeconfig string) (kubernetes.Interface, error) {
	config, err := clientcmd.BuildConfigFromFlags("", kubeconfig)
	if err != nil {
		return nil, err
	}
	// Tests should not be rate limited.
	config.QPS, config.Burst = 200, 400
	return kubernetes.NewForConfig(config)
}

// RowsChanged returns how many rows were written in each table of Clouddriver's database since the server started.
func (e *Env) RowsChanged(ctx context.Context) (map[string]int64, error) {
	return testdb.RowsChanged(ctx, e.MySQL.DSN)
}

// WaitForIdleCache waits until Clouddriver's cache has had no writes for two seconds, which indicates that controllers
// have settled. It returns the number of rows written to each cache table so far.
func (e *Env) WaitForIdleCache(ctx context.Context) (rows map[string]int64, err error) {
	return rows, Wait(ctx, func(ctx context.Context) error {
		before, err := e.CacheRowsChanged(ctx)
		if err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(2 * time.Second):
		}
		if rows, err = e.CacheRowsChanged(ctx); err == nil && !maps.Equal(before, rows) {
			err = errors.New("rows are being written")
		}
		return err
	})
}

// CacheRowsChanged is like RowsChanged, but includes only the cache tables of resources. It omits the bridges' markers,
// which change every 10 seconds.
func (e *Env) CacheRowsChanged(ctx context.Context) (map[string]int64, error) {
	rows, err := e.RowsChanged(ctx)
	maps.DeleteFunc(rows, func(table string, _ int64) bool {
		return !strings.HasPrefix(table, "cats_v1_") || strings.HasSuffix(table, "_fairleadmarker")
	})
	return rows, err
}

package main

import (
	"context"
	"database/sql"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/fairlead/fairlead/testenv"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
)

// cacheReader reads an application from Clouddriver's cache tables, on which Clouddriver's views and Deck are based.
type cacheReader struct {
	db           *sql.DB
	account, app string
}

func openCacheReader(env *testenv.Env, account, app string) (*cacheReader, error) {
	db, err := testenv.OpenDatabase(env.MySQL.DSN)
	return &cacheReader{db: db, account: account, app: app}, err
}

func (r *cacheReader) close() { _ = r.db.Close() }

// displayedTables lists the tables to read, in the order in which Deck groups them.
var displayedTables = []string{"deployment", "replicaSet", "pod", "service"}

// readManifests decodes the manifests in one table.
func readManifests[T any](ctx context.Context, r *cacheReader, table string) ([]T, error) {
	// table is always one of displayedTables.
	query := "SELECT JSON_EXTRACT(body, '$.attributes.manifest') FROM cats_v1_" + table +
		" WHERE id LIKE ? AND JSON_VALUE(body, '$.attributes.moniker.app') = ? ORDER BY id"
	found, err := r.db.QueryContext(ctx, query, fmt.Sprintf("kubernetes.v2:infrastructure:%s:%s:%%", table, r.account),
		r.app)
	if err != nil {
		return nil, err
	}
	defer func() { _ = found.Close() }()
	var objects []T
	for found.Next() {
		var manifest []byte
		if err := found.Scan(&manifest); err != nil {
			return nil, err
		}
		var object T
		if err := json.Unmarshal(manifest, &object); err != nil {
			return nil, err
		}
		objects = append(objects, object)
	}
	return objects, found.Err()
}

// appSnapshot is the cached state of the application.
type appSnapshot struct {
	lines []string
	// readyPods counts the ready pods. deploymentReady and replicaSetReady are the ready replicas that the Deployment
	// and the ReplicaSets report.
	readyPods                        int
	deploymentReady, replicaSetReady int32
	services                         int
	// label is the value of the Service label that the scenario changes.
	label string
}

// snapshot reads the application from all displayed tables.
func (r *cacheReader) snapshot(ctx context.Context) (*appSnapshot, error) {
	p := &appSnapshot{}
	line := func(kind, name, state string) {
		p.lines = append(p.lines, strings.TrimRight(fmt.Sprintf("%-11s %-32s %s", kind, name, state), " "))
	}
	deployments, err := readManifests[appsv1.Deployment](ctx, r, displayedTables[0])
	if err != nil {
		return nil, err
	}
	for _, d := range deployments {
		p.deploymentReady = d.Status.ReadyReplicas
		line("Deployment", d.Name, fmt.Sprintf("%d of %d ready", d.Status.ReadyReplicas, *d.Spec.Replicas))
	}
	sets, err := readManifests[appsv1.ReplicaSet](ctx, r, displayedTables[1])
	if err != nil {
		return nil, err
	}
	for _, s := range sets {
		p.replicaSetReady += s.Status.ReadyReplicas
		line("ReplicaSet", s.Name, fmt.Sprintf("%d of %d ready", s.Status.ReadyReplicas, *s.Spec.Replicas))
	}
	pods, err := readManifests[corev1.Pod](ctx, r, displayedTables[2])
	if err != nil {
		return nil, err
	}
	for _, pod := range pods {
		line("Pod", pod.Name, string(pod.Status.Phase))
		for _, c := range pod.Status.Conditions {
			if c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue {
				p.readyPods++
			}
		}
	}
	services, err := readManifests[corev1.Service](ctx, r, displayedTables[3])
	p.services = len(services)
	for _, s := range services {
		line("Service", s.Name, string(s.Spec.Type))
		p.label = s.Labels["freshness"]
	}
	return p, err
}

// await polls until check accepts a snapshot. It returns that snapshot and the elapsed time.
func (r *cacheReader) await(ctx context.Context, check func(*appSnapshot) error) (p *appSnapshot, took time.Duration,
	err error) {
	began := time.Now()
	err = testenv.Wait(ctx, func(ctx context.Context) error {
		if p, err = r.snapshot(ctx); err != nil {
			return err
		}
		return check(p)
	})
	return p, time.Since(began), err
}

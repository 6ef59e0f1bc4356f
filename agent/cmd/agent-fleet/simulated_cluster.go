package main

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/fairlead/fairlead/agent/internal/cluster"
	"github.com/fairlead/fairlead/internal/testing/simulation"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

const deploymentType cats.Type = "deployment"

// simulatedCluster is a cluster that has only Deployments, without ReplicaSets or pods. It can read, watch, dry-run and
// update them. An updated Deployment becomes available after a delay, and both changes reach the cache.
type simulatedCluster struct {
	serverlessCluster

	name       string
	revisions  *revisionCache
	readyDelay time.Duration

	mu          sync.Mutex
	deployments map[string]deployment
	// resourceVersion is the version of the last change. changed is closed at the next change.
	resourceVersion  int64
	changed          chan struct{}
	operationsByTask map[string]int
}

func newSimulatedCluster(name string, revisions *revisionCache, readyDelay time.Duration) *simulatedCluster {
	return &simulatedCluster{name: name, revisions: revisions, readyDelay: readyDelay,
		deployments: map[string]deployment{}, changed: make(chan struct{}), operationsByTask: map[string]int{}}
}

// seed adds a Deployment that is available.
func (c *simulatedCluster) seed(r *revision) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.storeLocked(deployment{revision: r, uid: c.name + "-" + r.name, generation: 1, observedGeneration: 1})
}

func (c *simulatedCluster) storeLocked(d deployment) deployment {
	c.resourceVersion++
	d.resourceVersion = c.resourceVersion
	c.deployments[d.key()] = d
	close(c.changed)
	c.changed = make(chan struct{})
	return d
}

// changesSince returns the Deployments that changed after a version, and the current version.
func (c *simulatedCluster) changesSince(version int64) (list []deployment, current int64, changed <-chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, d := range c.deployments {
		if d.resourceVersion > version {
			list = append(list, d)
		}
	}
	return list, c.resourceVersion, c.changed
}

// Run implements session.Cluster.
func (c *simulatedCluster) Run(ctx context.Context, sink cluster.Sink) error {
	sink.SetWatchedKinds([]cats.Type{deploymentType})
	sink.Begin(deploymentType)
	for version := int64(0); ; {
		list, current, changed := c.changesSince(version)
		for _, d := range list {
			if err := sink.Put(ctx, d.object()); err != nil && ctx.Err() == nil {
				return err
			}
		}
		if version == 0 {
			sink.MarkSynced(deploymentType)
		}
		select {
		case <-changed:
			version = current
		case <-ctx.Done():
			return nil
		}
	}
}

// Fetch implements session.Cluster.
func (c *simulatedCluster) Fetch(_ context.Context, _ cats.Type, keys []cats.Key,
	found func(cats.Key, map[string]any, error) error) error {
	for _, key := range keys {
		var object map[string]any
		if d, _ := c.find(key.Scope + "/" + key.Name); d.revision != nil {
			object = d.object()
		}
		if err := found(key, object, nil); err != nil {
			return err
		}
	}
	return nil
}

// find returns a Deployment, whose revision is nil if it does not exist.
func (c *simulatedCluster) find(key string) (d deployment, changed <-chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.deployments[key], c.changed
}

func (c *simulatedCluster) get(ctx context.Context, get *linkv1.Get) (deployment, error) {
	key := get.GetNamespace() + "/" + get.GetName()
	d, changed := c.find(key)
	if kind, _, _ := strings.Cut(get.GetKind(), "."); d.revision == nil || !strings.EqualFold(kind, "deployment") {
		return d, fmt.Errorf("the simulated cluster has no %s %s", get.GetKind(), key)
	}
	if d.version() != get.GetWaitAfterVersion() {
		return d, nil
	}
	ctx, cancel := context.WithTimeout(ctx, time.Duration(get.GetWaitMs())*time.Millisecond)
	defer cancel()
	for d.version() == get.GetWaitAfterVersion() && ctx.Err() == nil {
		select {
		case <-changed:
			d, changed = c.find(key)
		case <-ctx.Done():
		}
	}
	return d, nil
}

func (c *simulatedCluster) apply(manifest []byte, dryRun bool) (deployment, error) {
	r, err := c.revisions.get(manifest)
	if err != nil {
		return deployment{}, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	d, found := c.deployments[r.key()]
	if !found {
		return d, fmt.Errorf("the simulated cluster cannot create Deployment %s", r.key())
	}
	d.revision, d.generation, d.applies = r, d.generation+1, d.applies+1
	if dryRun {
		return d, nil
	}
	time.AfterFunc(c.readyDelay, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		if current := c.deployments[r.key()]; current.generation == d.generation {
			current.observedGeneration = current.generation
			c.storeLocked(current)
		}
	})
	return c.storeLocked(d), nil
}

func (c *simulatedCluster) report() simulation.ClusterReport {
	c.mu.Lock()
	defer c.mu.Unlock()
	r := simulation.ClusterReport{
		Deployments: map[string]simulation.Deployment{}, OperationsByTask: maps.Clone(c.operationsByTask),
	}
	for key, d := range c.deployments {
		r.Deployments[key] = simulation.Deployment{
			Image: d.image, Available: d.generation == d.observedGeneration, Applies: d.applies,
		}
	}
	return r
}

// simulatedExecutor runs operations on a simulated cluster.
type simulatedExecutor struct{ cluster *simulatedCluster }

// Run implements session.Executor.
func (e simulatedExecutor) Run(ctx context.Context, op *linkv1.Operation, output io.Writer) *linkv1.Outcome {
	c, execution := e.cluster, op.GetCaller().GetExecution()
	c.mu.Lock()
	c.operationsByTask[execution[strings.LastIndex(execution, ":")+1:]]++
	c.mu.Unlock()
	var d deployment
	var err error
	switch dryRun := op.GetRehearsal().GetOperation().GetApply(); {
	case op.GetGet() != nil:
		d, err = c.get(ctx, op.GetGet())
	case op.GetApply() != nil:
		d, err = c.apply(op.GetApply().GetManifests(), false)
	case dryRun != nil:
		d, err = c.apply(dryRun.GetManifests(), true)
	case op.GetList() != nil && !slices.Contains(op.GetList().GetKinds(), string(deploymentType)):
		_, err = io.WriteString(output, `{"apiVersion":"v1","kind":"List","items":[]}`)
	default:
		err = fmt.Errorf("the simulated cluster does not support %T", op.GetOperation())
	}
	if err == nil && d.revision != nil {
		err = d.writeJSON(output)
	}
	outcome := &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE}
	if err == nil && op.GetGet().GetDiagnose() {
		outcome.RestartCount = new(uint64(0)) // A real agent also reports this for a workload without restarts.
	}
	if err != nil {
		outcome.Failures = []*linkv1.Failure{{Cause: linkv1.Failure_CAUSE_CLIENT, Message: err.Error()}}
	}
	return outcome
}

// SetCachePolicy implements session.Cluster.
func (*simulatedCluster) SetCachePolicy(*linkv1.CachePolicy) {}

package controllers

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/rand"
)

// fixture is a cluster without an API server, goroutines or a real clock. It computes plans in rounds and applies them
// sequentially to the stores.
type fixture struct {
	*cluster

	t   *testing.T
	now time.Time
	// lastID is the counter for resource versions and UIDs.
	lastID int
	// afterRound is called after each round.
	afterRound func()
	// log holds the changes of the last call to converge.
	log []string
}

func newFixture(t *testing.T) *fixture {
	w := &fixture{cluster: newCluster(newFakeClientset()), t: t, afterRound: func() {}}
	w.now = time.Date(2026, 12, 1, 8, 0, 0, 0, time.UTC)
	for _, l := range w.controllers {
		t.Cleanup(l.queue.ShutDown)
	}
	stubWrites(w, w.deployments)
	stubWrites(w, w.replicaSets)
	stubWrites(w, w.statefulSets)
	stubWrites(w, w.daemonSets)
	stubWrites(w, w.revisions)
	stubWrites(w, w.jobs)
	stubWrites(w, w.cronJobs)
	stubWrites(w, w.pods)
	stubWrites(w, w.nodes)
	stubWrites(w, w.claims)
	stubWrites(w, w.volumes)
	stubWrites(w, w.services)
	stubWrites(w, w.endpoints)
	stubWrites(w, w.slices)
	stubWrites(w, w.ingresses)
	stubWrites(w, w.configMaps)
	stubWrites(w, w.secrets)
	stubWrites(w, w.classes)
	w.pods.writeFuncs[bind] = func(_ context.Context, pod *corev1.Pod) (*corev1.Pod, error) {
		return storeObject(w, w.pods, pod), nil
	}
	for _, node := range newNodes(w.now) {
		w.put(node)
	}
	return w
}

// stubWrites replaces the write functions of k with a minimal simulation of an API server.
func stubWrites[T object](w *fixture, k *informer[T]) {
	k.writeFuncs = map[verb]func(context.Context, T) (T, error){
		create: func(_ context.Context, o T) (T, error) {
			o = o.DeepCopyObject().(T)
			if o.GetName() == "" {
				o.SetName(o.GetGenerateName() + rand.SafeEncodeString(strconv.Itoa(w.lastID)))
			}
			if any(k.get(keyOf(o))) != any(*new(T)) {
				return o, apierrors.NewAlreadyExists(schema.GroupResource{}, o.GetName())
			}
			w.lastID++
			o.SetUID(types.UID("uid-" + strconv.Itoa(w.lastID)))
			o.SetCreationTimestamp(metav1.NewTime(w.now))
			o.SetGeneration(1)
			return storeObject(w, k, o), nil
		},
		update: func(_ context.Context, o T) (T, error) {
			if before := k.get(keyOf(o)); specOf(before) != specOf(o) {
				o = o.DeepCopyObject().(T)
				o.SetGeneration(o.GetGeneration() + 1)
			}
			return storeObject(w, k, o), nil
		},
		updateStatus: func(_ context.Context, o T) (T, error) { return storeObject(w, k, o), nil },
		remove: func(_ context.Context, o T) (T, error) {
			if pod, ok := any(o).(*corev1.Pod); ok && pod.Spec.NodeName != "" {
				pod = pod.DeepCopy()
				pod.DeletionTimestamp, pod.DeletionGracePeriodSeconds = &metav1.Time{Time: w.now}, new(int64(30))
				storeObject(w, k, any(pod).(T))
				return o, nil
			}
			return o, k.Delete(o)
		},
		forceDelete: func(_ context.Context, o T) (T, error) { return o, k.Delete(o) },
	}
}

func storeObject[T object](w *fixture, k *informer[T], o T) T {
	o = o.DeepCopyObject().(T)
	w.lastID++
	o.SetResourceVersion(strconv.Itoa(w.lastID))
	if err := k.Update(o); err != nil {
		w.t.Fatal(err)
	}
	return o
}

func specOf(o object) string {
	raw, err := json.Marshal(o)
	if err != nil {
		return err.Error()
	}
	var fields struct{ Spec json.RawMessage }
	_ = json.Unmarshal(raw, &fields)
	return string(fields.Spec)
}

// put creates or updates an object.
func (w *fixture) put(o object) {
	w.t.Helper()
	err := w.write(context.Background(), change{create, o})
	if apierrors.IsAlreadyExists(err) {
		err = w.write(context.Background(), change{update, o})
	}
	if err != nil {
		w.t.Fatal(err)
	}
}

// converge runs rounds until no plan has changes. It returns the shortest requeue delay, or 0 if there is none.
func (w *fixture) converge() (next time.Duration) {
	w.t.Helper()
	w.log = nil
	for range 500 {
		var p plan
		for _, objectPlan := range w.planRound() {
			for _, event := range objectPlan.events {
				if err := w.recordEvent(context.Background(), event); err != nil {
					w.t.Fatal(err)
				}
			}
			for _, c := range objectPlan.changes {
				if err := w.write(context.Background(), c); err != nil && !isRaceError(err) {
					w.t.Fatal(err)
				}
				w.log = append(w.log, c.String())
				p.changes = append(p.changes, c)
			}
			if objectPlan.requeueDelay > 0 {
				p.requeueAfter(objectPlan.requeueDelay)
			}
		}
		w.afterRound()
		if len(p.changes) == 0 {
			return p.requeueDelay
		}
	}
	w.t.Fatalf("the cluster does not converge; the last changes were\n%s", strings.Join(w.log[max(0, len(w.log)-20):], "\n"))
	return 0
}

// planRound computes one plan for each object, all from the same state.
func (w *fixture) planRound() (plans []plan) {
	plans = append(plans, plansOf(w, w.deployments, "Deployment")...)
	plans = append(plans, plansOf(w, w.replicaSets, "ReplicaSet")...)
	plans = append(plans, plansOf(w, w.statefulSets, "StatefulSet")...)
	plans = append(plans, plansOf(w, w.daemonSets, "DaemonSet")...)
	plans = append(plans, plansOf(w, w.cronJobs, "CronJob")...)
	plans = append(plans, plansOf(w, w.jobs, "Job")...)
	plans = append(plans, plansOf(w, w.pods, "Pod")...)
	plans = append(plans, plansOf(w, w.claims, "PersistentVolumeClaim")...)
	plans = append(plans, plansOf(w, w.volumes, "PersistentVolume")...)
	plans = append(plans, plansOf(w, w.services, "Service")...)
	plans = append(plans, plansOf(w, w.ingresses, "Ingress")...)
	return plans
}

func plansOf[T object](w *fixture, k *informer[T], name string) (plans []plan) {
	objects := k.all()
	slices.SortFunc(objects, compareByAge)
	for _, o := range objects {
		plans = append(plans, w.controllers[name].plan(keyOf(o), w.now))
	}
	return plans
}

// advance moves the clock forward by d and converges.
func (w *fixture) advance(d time.Duration) {
	w.t.Helper()
	w.now = w.now.Add(d)
	w.converge()
}

func parseManifest[T any](t *testing.T, manifest string) *T {
	t.Helper()
	o := new(T)
	if err := unmarshalStrict([]byte(manifest), o); err != nil {
		t.Fatal(fmt.Errorf("%w in\n%s", err, manifest))
	}
	return o
}

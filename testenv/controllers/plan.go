package controllers

import (
	"fmt"
	"hash/fnv"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// plan is what an object needs: changes, no two of them to one object, and when to look again although nothing has
// happened (0: never).
type plan struct {
	changes      []change
	requeueDelay time.Duration
}

// change is one request to the API server.
type change struct {
	verb   verb
	object object
}

type verb string

const (
	create       verb = "create"
	update       verb = "update"
	updateStatus verb = "update status of"
	remove       verb = "delete"
	// destroy deletes without grace: what a kubelet does when a pod's containers have ended.
	forceDelete verb = "destroy"
	// bind gives a pod the node that the object says.
	bind verb = "bind"
)

func (p *plan) add(v verb, o object) { p.changes = append(p.changes, change{v, o}) }

// lookAgain asks for another look after the duration, or earlier if that was asked for.
func (p *plan) requeueAfter(after time.Duration) {
	if p.requeueDelay == 0 || after < p.requeueDelay {
		p.requeueDelay = max(after, time.Millisecond)
	}
}

func (c change) String() string {
	name := c.object.GetName()
	if name == "" {
		name = c.object.GetGenerateName() + "*"
	}
	return fmt.Sprintf("%s %T %s/%s", c.verb, c.object, c.object.GetNamespace(), name)
}

// touches tells whether the plan changes the object already.
func (p *plan) hasChangeFor(o object) bool {
	return slices.ContainsFunc(p.changes, func(c change) bool { return c.object.GetUID() == o.GetUID() })
}

// same tells whether writing one in place of the other would change nothing.
func isEqual(a, b any) bool { return equality.Semantic.DeepEqual(a, b) }

// tell adds an event about an object. One that says the same of the same generation is told once.
func (p *plan) addEvent(involved object, kind schema.GroupVersionKind, eventType, reason, message string,
	now time.Time) {
	hash := fnv.New64a()
	_, _ = fmt.Fprint(hash, involved.GetUID(), involved.GetGeneration(), reason, message)
	at := metav1.NewTime(now)
	p.add(create, &corev1.Event{
		ObjectMeta: metav1.ObjectMeta{
			Namespace: involved.GetNamespace(), Name: fmt.Sprintf("%s.%x", involved.GetName(), hash.Sum64()),
		},
		InvolvedObject: corev1.ObjectReference{
			APIVersion: kind.GroupVersion().String(), Kind: kind.Kind,
			Namespace: involved.GetNamespace(), Name: involved.GetName(), UID: involved.GetUID(),
		},
		Type: eventType, Reason: reason, Message: message, FirstTimestamp: at, LastTimestamp: at, Count: 1,
		Source: corev1.EventSource{Component: eventSource}, ReportingController: eventSource,
	})
}

// eventSource is who tells events.
const eventSource = "testenv-controllers"

package controllers

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/tools/cache"
)

// typedClient is the part of a typed client-go client that all kinds share.
type typedClient[T object, L runtime.Object] interface {
	Create(context.Context, T, metav1.CreateOptions) (T, error)
	Update(context.Context, T, metav1.UpdateOptions) (T, error)
	Delete(context.Context, string, metav1.DeleteOptions) error
	List(context.Context, metav1.ListOptions) (L, error)
	Watch(context.Context, metav1.ListOptions) (watch.Interface, error)
}

// informer caches the objects of one kind and writes changes to them.
type informer[T object] struct {
	*store[T]

	reflector  *cache.Reflector
	writeFuncs map[verb]func(context.Context, T) (T, error)
}

// newInformer returns an informer that uses the typed clients from clientFor. clientset is used only to detect a fake
// clientset.
func newInformer[T object, L runtime.Object, C typedClient[T, L]](clientFor func(namespace string) C,
	clientset any) *informer[T] {
	k := &informer[T]{store: newStore[T]()}
	var example T
	k.reflector = cache.NewReflectorWithOptions(cache.ToListWatcherWithWatchListSemantics(&cache.ListWatch{
		ListWithContextFunc: func(ctx context.Context, options metav1.ListOptions) (runtime.Object, error) {
			return clientFor(metav1.NamespaceAll).List(ctx, options)
		},
		WatchFuncWithContext: func(ctx context.Context, options metav1.ListOptions) (watch.Interface, error) {
			return clientFor(metav1.NamespaceAll).Watch(ctx, options)
		},
	}, clientset), example, k.store, cache.ReflectorOptions{Name: fmt.Sprintf("%T", example)})
	k.writeFuncs = map[verb]func(context.Context, T) (T, error){
		create: func(ctx context.Context, o T) (T, error) {
			return clientFor(o.GetNamespace()).Create(ctx, o, metav1.CreateOptions{})
		},
		update: func(ctx context.Context, o T) (T, error) {
			return clientFor(o.GetNamespace()).Update(ctx, o, metav1.UpdateOptions{})
		},
		updateStatus: func(ctx context.Context, o T) (T, error) {
			c, ok := any(clientFor(o.GetNamespace())).(interface {
				UpdateStatus(context.Context, T, metav1.UpdateOptions) (T, error)
			})
			if !ok {
				return o, fmt.Errorf("%T has no status", o)
			}
			return c.UpdateStatus(ctx, o, metav1.UpdateOptions{})
		},
		remove: func(ctx context.Context, o T) (T, error) {
			background := metav1.DeletePropagationBackground
			return o, clientFor(o.GetNamespace()).Delete(ctx, o.GetName(), metav1.DeleteOptions{
				Preconditions: metav1.NewUIDPreconditions(string(o.GetUID())), PropagationPolicy: &background,
			})
		},
		forceDelete: func(ctx context.Context, o T) (T, error) {
			options := metav1.NewDeleteOptions(0)
			options.Preconditions = metav1.NewUIDPreconditions(string(o.GetUID()))
			return o, clientFor(o.GetNamespace()).Delete(ctx, o.GetName(), *options)
		},
	}
	return k
}

// enablePodBinding adds the bind verb, because an update cannot assign a pod to a node.
func enablePodBinding(pods *informer[*corev1.Pod], clientFor func(namespace string) podBinder) {
	pods.writeFuncs[bind] = func(ctx context.Context, pod *corev1.Pod) (*corev1.Pod, error) {
		return pod, clientFor(pod.Namespace).Bind(ctx, &corev1.Binding{
			ObjectMeta: metav1.ObjectMeta{Namespace: pod.Namespace, Name: pod.Name, UID: pod.UID},
			Target:     corev1.ObjectReference{Kind: "Node", Name: pod.Spec.NodeName},
		}, metav1.CreateOptions{})
	}
}

type podBinder interface {
	Bind(context.Context, *corev1.Binding, metav1.CreateOptions) error
}

// write applies c if its object is of this kind, and reports whether it was.
func (k *informer[T]) write(ctx context.Context, c change) (handled bool, err error) {
	o, handled := c.object.(T)
	if !handled {
		return false, nil
	}
	response, err := k.writeFuncs[c.verb](ctx, o)
	switch {
	case err != nil:
		return true, fmt.Errorf("%v: %w", c, err)
	case c.verb == remove || c.verb == forceDelete:
		k.recordDelete(keyOf(o), o.GetUID())
	case c.verb != bind: // A bind does not return the pod.
		k.recordWrite(response)
	}
	return true, nil
}

// run watches the kind until ctx is canceled.
func (k *informer[T]) run(ctx context.Context) { k.reflector.RunWithContext(ctx) }

func (k *informer[T]) syncedChan() <-chan struct{} { return k.synced }

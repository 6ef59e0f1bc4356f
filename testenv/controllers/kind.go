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

// client is what client-go has for each kind.
type typedClient[T object, L runtime.Object] interface {
	Create(context.Context, T, metav1.CreateOptions) (T, error)
	Update(context.Context, T, metav1.UpdateOptions) (T, error)
	Delete(context.Context, string, metav1.DeleteOptions) error
	List(context.Context, metav1.ListOptions) (L, error)
	Watch(context.Context, metav1.ListOptions) (watch.Interface, error)
}

// kind is what is known of a kind's objects and how they are written.
type informer[T object] struct {
	*store[T]

	reflector  *cache.Reflector
	writeFuncs map[verb]func(context.Context, T) (T, error)
}

// newKind makes a kind of client-go's client for it; clientset tells whether it is a fake one.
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

// bindPods lets pods be given nodes, which is no update.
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

// write carries out a change if it is one of this kind.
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
	case c.verb != bind: // whose answer is not the pod
		k.recordWrite(response)
	}
	return true, nil
}

// run follows the kind until the context ends.
func (k *informer[T]) run(ctx context.Context) { k.reflector.RunWithContext(ctx) }

func (k *informer[T]) syncedChan() <-chan struct{} { return k.synced }

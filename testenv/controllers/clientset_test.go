package controllers

import (
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/kubernetes/scheme"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"
	corev1fake "k8s.io/client-go/kubernetes/typed/core/v1/fake"
	clienttesting "k8s.io/client-go/testing"
)

// fakeClientset serves only the core API group, because the fixture sends requests only for events. The fake clientset
// of client-go would add a package for every API group to the build.
type fakeClientset struct {
	kubernetes.Interface

	core corev1client.CoreV1Interface
}

func newFakeClientset() fakeClientset {
	tracker := clienttesting.NewObjectTracker(scheme.Scheme, scheme.Codecs.UniversalDecoder())
	core := &corev1fake.FakeCoreV1{Fake: &clienttesting.Fake{}}
	core.AddReactor("*", "*", clienttesting.ObjectReaction(tracker))
	return fakeClientset{Interface: kubernetes.New(nil), core: core}
}

func (c fakeClientset) CoreV1() corev1client.CoreV1Interface { return c.core }

package console

import "testing"

func TestTargetLabel_SpellsKindsAsInManifests(t *testing.T) {
	for target, want := range map[string]string{
		"shop/deployment web":         "shop/Deployment web",
		"shop/Deployment.v1.apps web": "shop/Deployment web",
		"shop/pods,replicaSet":        "shop/Pod,ReplicaSet",
		"Service.v1. -l a/b=pod":      "Service -l a/b=pod",
		"service.example.com web":     "service.example.com web",
		"":                            "",
	} {
		if got := targetLabel(target); got != want {
			t.Errorf("%q: got %q, want %q", target, got, want)
		}
	}
}

package kube

import (
	"fmt"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
)

func decode(t *testing.T, text string) Object {
	t.Helper()
	o, err := Decode([]byte(text))
	must.NoError(t, err)
	return o
}

func TestFingerprint_IgnoresWhatControllersChange(t *testing.T) {
	const (
		deployment = `{"apiVersion":"apps/v1","kind":"Deployment","metadata":{"uid":"u1","generation":1,` +
			`"labels":{"l":"l1"},"annotations":{"deployment.kubernetes.io/revision":"r1"}},` +
			`"spec":{"replicas":2,"paused":false,"template":{"image":"i1"}},"status":{"ready":0}}`
		config = `{"apiVersion":"v1","kind":"ConfigMap","metadata":{},"data":{"a":"v1"}}`
		empty  = `{"apiVersion":"v1","kind":"Secret","metadata":{},"data":{}}`
	)
	for _, c := range []struct {
		object, old, new         string
		matches, template, whole bool
	}{
		{deployment, `"replicas":2`, `"replicas":9`, true, true, true},
		{deployment, `"generation":1`, `"generation":2`, true, true, true},
		{deployment, `"ready":0`, `"ready":2`, true, true, true},
		{deployment, "r1", "r2", true, true, true},
		{deployment, "l1", "l2", true, true, false},
		{deployment, "false", "true", false, true, false},
		{deployment, "i1", "i2", false, false, false},
		{deployment, "u1", "u2", false, true, true},
		{config, `"a":"v1"`, `"a":"v2"`, false, true, false},
		{empty, `"data":{}`, `"data":{"token":"dA=="}`, true, true, false},
	} {
		a, b := decode(t, c.object).Fingerprint(), decode(t, strings.Replace(c.object, c.old, c.new, 1)).Fingerprint()
		if a.Matches(b) != c.matches || (a.PodTemplateHash == b.PodTemplateHash) != c.template ||
			(a.FullHash == b.FullHash) != c.whole {
			t.Errorf("%s to %s: got %+v and %+v", c.old, c.new, a, b)
		}
		if a.Matches(Object(nil).Fingerprint()) {
			t.Error("an object matches a missing one")
		}
	}
}

func TestSameContent_IgnoresOnlyMetadata(t *testing.T) {
	const text = `{"metadata":{"name":"a"},"data":{"a":1},"spec":{"volume":{"emptyDir":{}}}}`
	for other, want := range map[string]bool{
		strings.Replace(text, `"name":"a"`, `"name":"b"`, 1): true,
		strings.Replace(text, `"a":1`, `"a":1.0`, 1):         true,
		strings.Replace(text, `"a":1`, `"a":2`, 1):           false,
		strings.Replace(text, `"a":1`, `"a":1,"b":2`, 1):     false,
		strings.Replace(text, `"emptyDir":{}`, "", 1):        false,
		"": false,
	} {
		if got := EqualIgnoringMetadata(text, other); got != want {
			t.Errorf("%s: got %t", other, got)
		}
	}
}

func TestObject_Version(t *testing.T) {
	for _, c := range []struct {
		name, suffix string
		want         int
	}{{"web-v012", "v012", 12}, {"web-v1000", "v1000", 1000}, {"web", "v012", -1}, {"web-", "", -1}} {
		o := decode(t, fmt.Sprintf(`{"metadata":{"name":%q,"annotations":{%q:"web",%q:%q}}}`, c.name, artifactNameAnnotation,
			artifactVersionAnnotation, c.suffix))
		if _, version, versioned := o.Version(); versioned != (c.want >= 0) || versioned && version != c.want {
			t.Errorf("%s: got %d, %t", c.name, version, versioned)
		}
	}
}

package diff

import (
	"reflect"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func objectWithSpec(t *testing.T, apiVersion, kind, spec string) kube.Object {
	t.Helper()
	o, err := kube.Decode([]byte(`{"apiVersion":"` + apiVersion + `","kind":"` + kind +
		`","metadata":{"name":"a"},"spec":` + spec + `}`))
	must.NoError(t, err)
	return o
}

func TestPredictApply_KeepsWhatLiveObjectHas(t *testing.T) {
	const (
		one     = `{"volumes":[{"name":"a"}]}`
		two     = `{"volumes":[{"name":"a"},{"name":"b"}]}`
		none    = `{"x":1}`
		builtin = "v1"
		custom  = "example.com/v1"
	)
	for name, c := range map[string]struct{ apiVersion, lastApplied, patched, manifest, live, want string }{
		"item of a merged list":     {builtin, one, two, one, two, two},
		"item of a custom resource": {custom, one, two, one, two, one},
		"list that is dropped":      {builtin, one, two, none, two, none},
		"lost item":                 {builtin, one, two, one, one, one},
		"default instead":           {builtin, none, `{"x":1,"y":60}`, none, `{"x":1,"y":30}`, none},
		"lost parents":              {builtin, none, `{"x":1,"y":{"z":{"a":1,"b":2}}}`, none, none, none},
		"lost items without keys":   {builtin, none, `{"x":1,"y":[{"a":1},{"a":2}]}`, none, none, none},
		"one of two fields": {builtin, none, `{"x":1,"y":{"a":1,"b":2}}`, none, `{"x":1,"y":{"b":2}}`,
			`{"x":1,"y":{"b":2}}`},
		"empty map of the manifest": {builtin, `{"y":{}}`, `{"y":{"a":1}}`, `{"y":{}}`, `{"y":{}}`, `{"y":{}}`},
		"placeholder": {builtin, none, `{"x":1,"y":"((fairlead.account))"}`, none, `{"x":1,"y":"eu"}`,
			`{"x":1,"y":"((fairlead.account))"}`},
	} {
		t.Run(name, func(t *testing.T) {
			object := func(spec string) kube.Object { return objectWithSpec(t, c.apiVersion, "Pod", spec) }
			applied, ok := PredictApply(object(c.lastApplied), object(c.patched), object(c.manifest))
			if !ok {
				t.Fatal("the merge failed")
			}
			applied = applied.WithoutLostFields(object(c.manifest), []kube.Object{object(c.live)})
			if !reflect.DeepEqual(applied.Object, object(c.want)) {
				t.Errorf("got %v, want %s", applied.Object["spec"], c.want)
			}
			if want := c.want != c.manifest; applied.KeepsFields() != want {
				t.Errorf("KeepsFields is %t, want %t", applied.KeepsFields(), want)
			}
		})
	}
}

func TestPredictApply_RejectsMergeThatLosesPort(t *testing.T) {
	const tcp = `{"port":443,"protocol":"TCP"}`
	earlier := objectWithSpec(t, "v1", "Service", `{"ports":[`+tcp+`]}`)
	manifest := objectWithSpec(t, "v1", "Service", `{"ports":[`+tcp+`,{"port":443,"protocol":"UDP"}]}`)
	if applied, ok := PredictApply(earlier, earlier, manifest); ok {
		t.Errorf("got %v, want no result", applied.Object)
	}
}

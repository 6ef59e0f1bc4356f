package groupspec

import (
	"cmp"
	"reflect"
	"strings"
	"testing"
)

func TestFields_MatchJSONKeys(t *testing.T) {
	var d Definition
	var s Spec
	definition, spec := reflect.ValueOf(&d).Elem(), reflect.ValueOf(&s).Elem()
	if n := definition.NumField(); len(d.Fields()) != n || len(s.Fields()) != n {
		t.Errorf("Definition has %d keys and Spec has %d, want %d", len(d.Fields()), len(s.Fields()), n)
	}
	// Spec is part of the released configuration type, so these fields keep their older names.
	specNames := map[string]string{"HealthTimeout": "Settle", "ReconnectTimeout": "AwaitAbsent",
		"SkipDisconnected": "SkipAbsent", "AccountPatterns": "Accounts", "ExcludePatterns": "Except"}
	for i := range definition.NumField() {
		field := definition.Type().Field(i)
		key, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		if d.Fields()[key] != definition.Field(i).Addr().Interface() ||
			s.Fields()[key] != spec.FieldByName(cmp.Or(specNames[field.Name], field.Name)).Addr().Interface() {
			t.Errorf("key %q does not point to field %s in both types", key, field.Name)
		}
	}
}

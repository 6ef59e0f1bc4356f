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
	for i := range definition.NumField() {
		field := definition.Type().Field(i)
		key, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		if name := cmp.Or(FileKeys()[key], key); !strings.EqualFold(field.Name, name) {
			t.Errorf("field %s must be named after the setting %s", field.Name, name)
		}
		if d.Fields()[key] != definition.Field(i).Addr().Interface() ||
			s.Fields()[key] != spec.FieldByName(field.Name).Addr().Interface() {
			t.Errorf("key %q does not point to field %s in both types", key, field.Name)
		}
	}
}

package permission

import "testing"

func TestSet_AllowsAsFiatDoes(t *testing.T) {
	for definition, want := range map[string]struct{ read, write bool }{
		`{}`:                                    {true, true},
		`{"permissions": {"READ": []}}`:         {true, true},
		`{"permissions": {"read": [" Ops "]}}`:  {read: true},
		`{"permissions": [{"WRITE": "ops"}]}`:   {write: true},
		`{"permissions": {"EXECUTE": ["ops"]}}`: {},
		`{"requiredGroupMembership": ["ops"]}`:  {true, true},
		`{"requiredGroupMembership": ["dev"]}`:  {},
		`{"permissions": 1}`:                    {},

		`{"requiredGroupMembership": ["ops"], "permissions": {"READ": ["dev"]}}`: {},
	} {
		parsed, open := Parse([]byte(definition)), Set{Unrestricted: true}
		for _, p := range []Set{parsed, parsed.Intersect(open), open.Intersect(parsed)} {
			if p.Allows(Read, "qa", "OPS") != want.read || p.Allows(Write, "qa", "OPS") != want.write {
				t.Errorf("%s: got %+v, want %+v", definition, p, want)
			}
		}
	}
}

package english

import "testing"

func TestFormat_CountsItems(t *testing.T) {
	items := []string{"a", "b", "c"}
	for _, c := range []struct{ got, want string }{
		{Pluralize(0, "pod"), "0 pods"},
		{Pluralize(1, "pod"), "1 pod"},
		{List(nil, 2), ""},
		{List(items, 3), "a, b, c"},
		{List(items, 2), "a, b and 1 more"},
		{PartialList(items, 2, 10), "a, b and 8 more"},
		{PartialList(items, 5, 10), "a, b, c and 7 more"},
		{AndMore("a", -1), "a"},
	} {
		if c.got != c.want {
			t.Errorf("got %q, want %q", c.got, c.want)
		}
	}
}

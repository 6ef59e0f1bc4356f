package clusterid

import "testing"

func TestIsSame_PrefersUID(t *testing.T) {
	for name, c := range map[string]struct {
		a, b []string
		want bool
	}{
		"a shared CA":  {[]string{"ca:1", "uid:a"}, []string{"ca:1", "uid:b"}, false},
		"a rotated CA": {[]string{"ca:1", "uid:a"}, []string{"ca:2", "uid:a"}, true},
		"one UID":      {[]string{"ca:1", "uid:a"}, []string{"ca:2", "ca:1"}, true},
		"another CA":   {[]string{"ca:1"}, []string{"ca:2"}, false},
		"not reported": {nil, []string{"ca:2"}, true},
	} {
		if got := IsSame(c.a, c.b); got != c.want {
			t.Errorf("%s: got %t, want %t", name, got, c.want)
		}
	}
}

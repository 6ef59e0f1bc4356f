package store

import "testing"

// The words are those of MariaDB 12; before, and in MySQL, it is a number.
func TestIsOn_ParsesReadOnlyValues(t *testing.T) {
	for value, want := range map[string]bool{"0": false, "1": true, "OFF": false, "ON": true, "NO_LOCK": true,
		"NO_LOCK_NO_ADMIN": true} {
		if isOn(value) != want {
			t.Errorf("isOn(%q) = %v", value, !want)
		}
	}
}

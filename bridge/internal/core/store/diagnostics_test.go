package store

import "testing"

// MariaDB 12 reports read_only as an enum. Earlier versions and MySQL report a number.
func TestIsOn_ParsesReadOnlyValues(t *testing.T) {
	for value, want := range map[string]bool{"0": false, "1": true, "OFF": false, "ON": true, "NO_LOCK": true,
		"NO_LOCK_NO_ADMIN": true} {
		if isVariableEnabled(value) != want {
			t.Errorf("isOn(%q) = %v", value, !want)
		}
	}
}

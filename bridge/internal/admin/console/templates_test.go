package console

import "testing"

func TestPageTemplates_Parse(t *testing.T) {
	for name, parse := range (&Console{}).newPageTemplates() {
		t.Run(name, func(*testing.T) { parse() })
	}
}

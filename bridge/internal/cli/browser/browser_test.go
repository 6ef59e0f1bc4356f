package browser

import (
	"strings"
	"testing"
)

func TestBrowserCommand_SupportsEachOperatingSystem(t *testing.T) {
	for _, c := range []struct{ goos, variable, want string }{
		{"linux", "DISPLAY", "xdg-open"},
		{"linux", "WAYLAND_DISPLAY", "xdg-open"},
		{"linux", "BROWSER", "set"},
		{"linux", "", ""},
		{"darwin", "", "open"},
		{"windows", "", "rundll32 url.dll,FileProtocolHandler"},
	} {
		command, err := browserCommand(c.goos, func(name string) string {
			return map[string]string{c.variable: "set"}[name]
		})
		if got := strings.Join(command, " "); got != c.want || (err != nil) != (c.want == "") {
			t.Errorf("%s with %s: got %q, %v; want %q", c.goos, c.variable, got, err, c.want)
		}
	}
}

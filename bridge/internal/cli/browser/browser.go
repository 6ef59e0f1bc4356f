// Package browser opens links in the user's web browser.
package browser

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"sync"

	"github.com/fairlead/fairlead/bridge/internal/admin/console/consoleproxy"
)

// Launch opens a secret URL in the user's browser. It does not pass the URL as an argument, because other local
// users can read process arguments. Instead, it writes a private HTML page that redirects to the URL, and opens that
// page. The caller must call removePage.
func Launch(link string, getenv func(string) string) (removePage func(), err error) {
	command, err := browserCommand(runtime.GOOS, getenv)
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp(browserReadableDir(getenv), "fairlead-browser-")
	if err != nil {
		return nil, err
	}
	// Ignore a failed removal. The URL in the page is invalid after the login or after the command exits.
	removePage = sync.OnceFunc(func() { _ = os.RemoveAll(dir) })
	page := filepath.Join(dir, "login.html")
	browser := exec.Command(command[0], append(command[1:], page)...)
	if err = os.WriteFile(page, []byte(consoleproxy.RedirectPage(link)), 0o600); err == nil {
		err = browser.Start()
	}
	if err != nil {
		removePage()
		return nil, err
	}
	// Wait in the background, because the process may be the browser itself, which runs until the user closes it.
	go func() { _ = browser.Wait() }()
	return removePage, nil
}

// browserCommand returns the command that opens a file in the browser. The caller appends the file's path.
func browserCommand(goos string, getenv func(string) string) ([]string, error) {
	switch {
	case getenv("BROWSER") != "":
		return []string{getenv("BROWSER")}, nil
	case goos == "darwin":
		return []string{"open"}, nil
	case goos == "windows":
		return []string{"rundll32", "url.dll,FileProtocolHandler"}, nil
	case getenv("DISPLAY") == "" && getenv("WAYLAND_DISPLAY") == "":
		return nil, errors.New("no display is available")
	}
	return []string{"xdg-open"}, nil
}

// browserReadableDir returns a directory that the browser can read, or "" for the default temporary directory. Browsers
// that are installed as snaps, as on Ubuntu, can read the home directory but not /tmp.
func browserReadableDir(getenv func(string) string) string {
	for _, snap := range []string{"/snap/bin/firefox", "/snap/bin/chromium"} {
		if _, err := os.Stat(snap); err == nil {
			return getenv("HOME")
		}
	}
	return ""
}

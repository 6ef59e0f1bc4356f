package sso

import (
	"context"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/fairlead/fairlead/internal/testing/logbuffer"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

// cli runs the real program with its own home directory.
type cli struct {
	t             *testing.T
	program, home string
}

// command is a running process of the CLI.
type command struct {
	t      *testing.T
	output *logbuffer.Buffer
	done   chan error
	kill   context.CancelFunc
}

func (c cli) start(args ...string) command {
	ctx, kill := context.WithCancel(c.t.Context())
	process := exec.CommandContext(ctx, c.program, args...)
	started := command{c.t, &logbuffer.Buffer{}, make(chan error, 1), kill}
	process.Env = []string{"HOME=" + c.home, "KUBECONFIG=" + os.DevNull}
	process.Stdout, process.Stderr = started.output, started.output
	go func() { started.done <- process.Run() }()
	return started
}

// stop kills the process, and waits until it has ended.
func (c command) stop() {
	c.t.Helper()
	c.kill()
	_ = must.Receive(c.t, waitTimeout, "the command ends", c.done)
}

// await waits for output that matches pattern, and returns the first group.
func (c command) await(pattern string) string {
	c.t.Helper()
	var match []string
	must.Eventually(c.t, waitTimeout, "the command prints "+pattern, func() bool {
		hasEnded := len(c.done) > 0
		if match = regexp.MustCompile(pattern).FindStringSubmatch(c.output.String()); match == nil && hasEnded {
			c.t.Fatalf("the command ended: %s", c.output)
		}
		return match != nil
	})
	return match[1]
}

func (c command) expect(wantSuccess bool, wants ...string) {
	c.t.Helper()
	if err := must.Receive(c.t, waitTimeout, "the command ends", c.done); (err == nil) != wantSuccess {
		c.t.Errorf("got %v, want success: %t\n%s", err, wantSuccess, c.output)
	}
	expectContains(c.t, c.output.String(), wants...)
}

// expireLogin marks the stored ID token as expired.
func (c cli) expireLogin() {
	file := filepath.Join(c.home, ".config", "fairlead", "logins.json")
	content, err := os.ReadFile(file)
	must.NoError(c.t, err)
	past, err := json.Marshal(time.Unix(1, 0))
	must.NoError(c.t, err)
	content = regexp.MustCompile(`("(?:expiresAt|refreshAt)": )"[^"]*"`).ReplaceAll(content, append([]byte("${1}"), past...))
	must.NoError(c.t, os.WriteFile(file, content, 0o600))
}

func TestCLI_LogsInWithDex(t *testing.T) {
	f := newFixture(t, "secret", time.Hour)
	b, fairlead := f.startBrowser(t), cli{t, testenv.Program(t, testenv.CLIProgram), t.TempDir()}
	logIn := func(user string) command {
		t.Helper()
		login := fairlead.start("login", f.url, "--ca-file", f.caFile)
		link := login.await(`(http://localhost\S+)\n`)
		// With a challenge in the request, Dex accepts the code only with the verifier.
		expectContains(t, link, "code_challenge_method=S256", "code_challenge=")
		b.do(chromedp.Navigate(link))
		b.logInToDex(user)
		return login
	}
	logIn("guest").expect(false, "your user has no role")
	b.waitForText("Login failed")
	logIn("operator").expect(true, "no display is available", "(operator@example.com) with the operator role")
	b.waitForText("You are logged in")
	fairlead.start("account", "list").expect(true, "demo")
	fairlead.start("audit", "list", "-o", "json").expect(true, "client=cli", "guest@example.com")

	// Dex accepts each refresh token once, so every process fails if two of them send the same one.
	for range 2 {
		fairlead.expireLogin()
		var commands sync.WaitGroup
		for range 4 {
			commands.Go(func() { fairlead.start("whoami").expect(true, "operator@example.com", f.issuer) })
		}
		commands.Wait()
	}

	fairlead.expireLogin()
	console := fairlead.start("console", "--no-browser")
	b.do(chromedp.Navigate(console.await(`(http://127\S+)\n`)))
	b.expectRole("operator")
	console.stop() // The process shares the login file, which expireLogin writes without the lock.

	device := fairlead.start("login", "--device")
	b.do(chromedp.Navigate(device.await(`open (\S+) and`)))
	b.waitForPageWith("#user_code")
	b.do(chromedp.SendKeys(chromedp.ID("user_code"), device.await(`enter the code (\S+)\n`)),
		chromedp.Click(chromedp.ID("submit-login")))
	b.logInToDex("viewer")
	device.expect(true, "(viewer@example.com) with the viewer role")
	fairlead.expireLogin()
	fairlead.start("token", "create", "--role", "viewer").expect(false, "requires the operator role")

	fairlead.start("logout").expect(true, "Logged out of "+f.url)
	fairlead.start("whoami", "--bridge", f.url, "--ca-file", f.caFile).expect(false, "fairlead login "+f.url)
}

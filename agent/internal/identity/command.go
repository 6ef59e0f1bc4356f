package identity

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"sync"
	"time"

	"github.com/fairlead/fairlead/internal/limits"
)

// Command is a program that prints a bearer token for what stands between agent and bridge
// (clouddriver.auth.tokenCommand).
type Command struct {
	Path string
	Args []string
	// JSON: it prints an object with a "token". Else it may, or prints the token itself.
	JSON bool
	// Refresh is how long a token is used; 0: until a connection fails.
	Refresh time.Duration

	mu        sync.Mutex
	token     string
	lastRunAt time.Time
}

const (
	commandTimeout = 30 * time.Second
	// commandPause is the least time between two runs that fail, so that a broken program does not keep the processor
	// busy.
	commandRetryDelay = time.Second
	// tokenBytes bounds what a program may print; what does not fit into a header is of no use.
	maxTokenBytes = limits.TokenBytes
)

// Token returns the token; it runs the program if there is none, or the one that there is is old.
func (c *Command) Token(ctx context.Context) (string, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.token != "" && (c.Refresh <= 0 || time.Since(c.lastRunAt) < c.Refresh) {
		return c.token, nil
	}
	if c.token == "" && !c.lastRunAt.IsZero() {
		if wait := commandRetryDelay - time.Since(c.lastRunAt); wait > 0 {
			select {
			case <-ctx.Done():
				return "", ctx.Err()
			case <-time.After(wait):
			}
		}
	}
	token, err := c.run(ctx)
	c.token, c.lastRunAt = token, time.Now()
	if err != nil {
		return "", fmt.Errorf("clouddriver.auth.tokenCommand %s: %w", c.Path, err)
	}
	return token, nil
}

// Forget has the program run again: the token was not taken.
func (c *Command) Invalidate() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.token = ""
}

func (c *Command) run(ctx context.Context) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel()
	command := exec.CommandContext(ctx, c.Path, c.Args...)
	var stdout, stderr limitedBuffer
	command.Stdout, command.Stderr = &stdout, &stderr
	command.WaitDelay = time.Second
	if err := command.Run(); err != nil {
		if ctx.Err() != nil {
			return "", fmt.Errorf("the command did not finish within %s", commandTimeout)
		}
		// Its standard output may hold half a token; what it complains of is for people.
		return "", fmt.Errorf("%w: %s", err, strings.TrimSpace(stderr.String()))
	}
	return c.parseToken(stdout.String(), stdout.truncated)
}

// read takes the token out of what the program printed. more: that was longer than a token may be.
func (c *Command) parseToken(text string, truncated bool) (string, error) {
	text = strings.TrimSpace(text)
	if c.JSON || strings.HasPrefix(text, "{") {
		var object struct{ Token string }
		if err := json.Unmarshal([]byte(text), &object); err != nil {
			return "", errors.New(`the output is not a JSON object with a "token" field`)
		}
		text = object.Token
	}
	if text == "" {
		return "", errors.New("the output contains no token")
	}
	if truncated || strings.ContainsAny(text, " \t\r\n") {
		return "", errors.New("the output contains other text besides the token; set format: json if the command prints an object with a \"token\" field")
	}
	if strings.ContainsFunc(text, func(r rune) bool { return r < '!' || r > '~' }) {
		return "", errors.New("the output contains characters that are not valid in an HTTP header")
	}
	return text, nil
}

// limited keeps the first bytes. The buffer is not embedded: its ReadFrom would take everything.
type limitedBuffer struct {
	buf       bytes.Buffer
	truncated bool
}

func (l *limitedBuffer) String() string { return l.buf.String() }

// Write implements io.Writer.
func (l *limitedBuffer) Write(p []byte) (int, error) {
	remaining := maxTokenBytes - l.buf.Len()
	if len(p) > remaining {
		l.truncated = true
		l.buf.Write(p[:remaining])
	} else {
		l.buf.Write(p)
	}
	return len(p), nil
}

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

	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/internal/limits"
)

// TokenCommand is a program that prints a bearer token for a proxy between the agent and the bridge
// (clouddriver.auth.tokenCommand).
type TokenCommand struct {
	Path string
	Args []string
	// RequireJSON requires the output to be a JSON object with a "token" field. Otherwise the output may also be the
	// bare token.
	RequireJSON bool
	// RefreshInterval is how long a token is cached. If it is 0, the token is cached until it is rejected.
	RefreshInterval time.Duration

	mu        sync.Mutex
	token     string
	lastRunAt time.Time
}

const (
	commandTimeout = 30 * time.Second
	// commandRetryDelay is the minimum delay between failed runs, so that a broken program does not cause a busy loop.
	commandRetryDelay = time.Second
	// maxTokenBytes limits the program's output, because the token must fit into an HTTP header.
	maxTokenBytes = limits.TokenBytes
)

// Token returns the cached token, or runs the program if the token is missing or stale.
func (c *TokenCommand) Token(ctx context.Context) (string, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.token != "" && (c.RefreshInterval <= 0 || time.Since(c.lastRunAt) < c.RefreshInterval) {
		return c.token, nil
	}
	if c.token == "" && !c.lastRunAt.IsZero() {
		if wait := commandRetryDelay - time.Since(c.lastRunAt); wait > 0 {
			if backoff.Sleep(ctx, wait) != nil {
				return "", ctx.Err()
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

// Invalidate discards the cached token, so that the next call to Token runs the program again.
func (c *TokenCommand) Invalidate() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.token = ""
}

func (c *TokenCommand) run(ctx context.Context) (string, error) {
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
		// Report only standard error, because standard output may contain part of a token.
		return "", fmt.Errorf("%w: %s", err, strings.TrimSpace(stderr.String()))
	}
	return c.parseToken(stdout.String(), stdout.truncated)
}

// parseToken extracts the token from the program's output. truncated indicates that the output exceeded maxTokenBytes.
func (c *TokenCommand) parseToken(text string, truncated bool) (string, error) {
	text = strings.TrimSpace(text)
	if c.RequireJSON || strings.HasPrefix(text, "{") {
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

// limitedBuffer keeps the first maxTokenBytes bytes. It does not embed bytes.Buffer, whose ReadFrom would bypass the
// limit.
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

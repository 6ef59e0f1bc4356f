package cloud

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/fairlead/fairlead/internal/limits"
	"github.com/fairlead/fairlead/internal/truncate"
)

// requestLimit bounds one question to a provider.
const requestTimeout = 15 * time.Second

// largest is the most that a provider's answer may hold.
const maxResponseBytes = limits.SecretBytes

// Cloud is the agent's identity at the providers. It may be used by any number of goroutines.
type Cloud struct {
	getenv func(string) string
	http   *http.Client

	mu sync.Mutex
	// aws holds the identities that are in use.
	awsProviders map[awsIdentity]*awsProvider
}

// New reads the environment with getenv; nil: os.Getenv. It talks to nobody.
func New(getenv func(string) string) *Cloud {
	if getenv == nil {
		getenv = os.Getenv
	}
	return &Cloud{getenv: getenv, http: &http.Client{Timeout: requestTimeout, CheckRedirect: checkRedirect},
		awsProviders: map[awsIdentity]*awsProvider{}}
}

// Token is a bearer token for an API server.
type Token struct {
	Value   string
	Expires time.Time
}

// Tokens fetches a cluster's tokens.
type TokenFunc func(ctx context.Context) (Token, error)

// do sends a request and returns the answer's body.
func (c *Cloud) do(client *http.Client, request *http.Request) ([]byte, error) {
	response, err := client.Do(request)
	if err != nil {
		return nil, err
	}
	defer func() { _ = response.Body.Close() }()
	body, err := io.ReadAll(io.LimitReader(response.Body, maxResponseBytes+1))
	switch {
	case err != nil:
		return nil, err
	case len(body) > maxResponseBytes:
		return nil, fmt.Errorf("the response from %s exceeds %d bytes", request.URL.Host, maxResponseBytes)
	case response.StatusCode/100 != 2:
		return nil, fmt.Errorf("%s returned %s: %s", request.URL.Host, response.Status, summarizeBody(body))
	}
	return body, nil
}

// brief is the beginning of an error's text, in one line.
func summarizeBody(body []byte) string {
	return truncate.Text(strings.Join(strings.Fields(string(body)), " "), 300)
}

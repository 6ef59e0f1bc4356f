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
const requestLimit = 15 * time.Second

// largest is the most that a provider's answer may hold.
const largest = limits.SecretBytes

// Cloud is the agent's identity at the providers. It may be used by any number of goroutines.
type Cloud struct {
	getenv func(string) string
	http   *http.Client

	mu sync.Mutex
	// aws holds the identities that are in use.
	aws map[awsIdentity]*awsKeys
}

// New reads the environment with getenv; nil: os.Getenv. It talks to nobody.
func New(getenv func(string) string) *Cloud {
	if getenv == nil {
		getenv = os.Getenv
	}
	return &Cloud{getenv: getenv, http: &http.Client{Timeout: requestLimit, CheckRedirect: careful},
		aws: map[awsIdentity]*awsKeys{}}
}

// Token is a bearer token for an API server.
type Token struct {
	Value   string
	Expires time.Time
}

// Tokens fetches a cluster's tokens.
type Tokens func(ctx context.Context) (Token, error)

// do sends a request and returns the answer's body.
func (c *Cloud) do(client *http.Client, request *http.Request) ([]byte, error) {
	answer, err := client.Do(request)
	if err != nil {
		return nil, err
	}
	defer func() { _ = answer.Body.Close() }()
	body, err := io.ReadAll(io.LimitReader(answer.Body, largest+1))
	switch {
	case err != nil:
		return nil, err
	case len(body) > largest:
		return nil, fmt.Errorf("the response from %s exceeds %d bytes", request.URL.Host, largest)
	case answer.StatusCode/100 != 2:
		return nil, fmt.Errorf("%s returned %s: %s", request.URL.Host, answer.Status, brief(body))
	}
	return body, nil
}

// brief is the beginning of an error's text, in one line.
func brief(body []byte) string {
	return truncate.Text(strings.Join(strings.Fields(string(body)), " "), 300)
}

package fiat

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"
)

const probeTimeout = 5 * time.Second

// Probe returns an error unless Fiat serves permissions at baseURL. It reads the roles of Fiat's built-in user, because
// every Spinnaker service responds to /health.
func Probe(ctx context.Context, baseURL string) error {
	return probe(ctx, newClient(probeTimeout), baseURL)
}

func probe(ctx context.Context, client *http.Client, baseURL string) error {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet,
		strings.TrimSuffix(baseURL, "/")+"/authorize/__unrestricted_user__/roles", http.NoBody)
	if err != nil {
		return errors.New("invalid URL") // The parser's error would quote a password.
	}
	response, err := client.Do(request)
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("GET %s: status %d", request.URL.Redacted(), response.StatusCode)
	}
	var roles []struct{}
	if json.NewDecoder(io.LimitReader(response.Body, 1<<20)).Decode(&roles) != nil {
		return fmt.Errorf("GET %s: the response is not from Fiat", request.URL.Redacted())
	}
	return nil
}

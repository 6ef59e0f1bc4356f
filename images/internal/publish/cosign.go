package publish

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"

	"github.com/fairlead/fairlead/images/internal/command"
)

// publicKeyVariable passes the public key to cosign without a temporary file.
const publicKeyVariable = "FAIRLEAD_COSIGN_PUBLIC_KEY"

// Cosign signs with a key. It contacts only the registry, and the key management service if the key is in one.
type Cosign struct {
	program, key, publicKey string
}

// CheckKey rejects a value of COSIGN_KEY that is neither a readable file nor a URI. It does not need cosign.
func CheckKey(key string) error {
	switch {
	case strings.Contains(key, "PRIVATE KEY"):
		return errors.New("COSIGN_KEY contains a key instead of its location; " +
			"use a file name, or put the key in another variable and use COSIGN_KEY=env://VARIABLE")
	case strings.Contains(key, "://"):
		return nil
	}
	if _, err := os.ReadFile(key); err != nil {
		return fmt.Errorf("cannot read COSIGN_KEY: %w; use a private key from \"cosign generate-key-pair\"", err)
	}
	return nil
}

// NewCosign returns a signer after checking that program can load the key. cosign reads the key's password from
// COSIGN_PASSWORD.
func NewCosign(ctx context.Context, program, key string) (*Cosign, error) {
	c := &Cosign{program: program, key: key}
	var err error
	if c.publicKey, err = c.run(ctx, "public-key", "--key="+key); err != nil {
		// cosign prints its error twice.
		reason, _, _ := strings.Cut(err.Error(), "\n")
		return nil, fmt.Errorf("cannot load COSIGN_KEY %s: %s; check that it is a cosign private key, "+
			"and set COSIGN_PASSWORD to its password", key, reason)
	}
	return c, nil
}

// Sign signs an artifact unless it already has a signature of this key.
func (c *Cosign) Sign(ctx context.Context, reference string, plainHTTP bool) error {
	allowHTTP := "--allow-http-registry=" + strconv.FormatBool(plainHTTP)
	if _, err := c.run(ctx, "verify", "--key=env://"+publicKeyVariable, "--insecure-ignore-tlog", allowHTTP,
		reference); err == nil {
		return nil
	}
	// A transparency log would publish the names of private repositories.
	_, err := c.run(ctx, "sign", "--key="+c.key, "--use-signing-config=false", "--tlog-upload=false", "--yes",
		allowHTTP, reference)
	return err
}

func (c *Cosign) run(ctx context.Context, args ...string) (string, error) {
	// An empty COSIGN_PASSWORD keeps cosign from prompting.
	env := []string{"COSIGN_PASSWORD=" + os.Getenv("COSIGN_PASSWORD"), publicKeyVariable + "=" + c.publicKey}
	return command.Run(ctx, command.Options{Env: env}, c.program, args...)
}

package kubeconfig

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/fairlead/fairlead/internal/textfile"
)

// Reference is a file that a context needs beside its kubeconfig.
type Reference struct {
	// Field names the file, and Inline is the field for its content.
	Field, Inline string
	// Path is as the kubeconfig has it.
	Path string
	// move names another path, take puts the file's content into the kubeconfig instead.
	move func(path string)
	take func(content []byte) error
}

// References returns the files that the context names.
func (c *Context) References() []Reference {
	var list []Reference
	text := func(field, inline string, path *string, take func([]byte) error) {
		if *path != "" {
			list = append(list, Reference{Field: field, Inline: inline, Path: *path,
				move: func(to string) { *path = to }, take: func(content []byte) error {
					if err := take(content); err != nil {
						return err
					}
					*path = ""
					return nil
				}})
		}
	}
	data := func(to *Data) func([]byte) error {
		return func(content []byte) error {
			if len(*to) > 0 {
				return errors.New("cannot be combined with inline data; remove either the file reference or the data")
			}
			*to = content
			return nil
		}
	}
	u := &c.User
	text("certificate-authority", "certificate-authority-data", &c.Cluster.AuthorityFile, data(&c.Cluster.Authority))
	text("client-certificate", "client-certificate-data", &u.CertificateFile, data(&u.Certificate))
	text("client-key", "client-key-data", &u.KeyFile, data(&u.Key))
	text("tokenFile", "token", &u.TokenFile, func(content []byte) (err error) {
		u.Token, err = Token(content)
		return err
	})
	if u.Provider != nil && u.Provider.Config[IssuerFile] != "" {
		configuration := u.Provider.Config
		list = append(list, Reference{Field: IssuerFile, Inline: IssuerData, Path: configuration[IssuerFile],
			move: func(to string) { configuration[IssuerFile] = to },
			take: func(content []byte) error {
				delete(configuration, IssuerFile)
				configuration[IssuerData] = base64.StdEncoding.EncodeToString(content)
				return nil
			}})
	}
	return list
}

// Below makes the paths of files absolute: relative ones begin in dir, where the kubeconfig is.
func (c *Context) Below(dir string) {
	for _, r := range c.References() {
		if !filepath.IsAbs(r.Path) {
			r.move(filepath.Join(dir, r.Path))
		}
	}
}

// Inline puts the content of all files that the context names into it.
func (c *Context) Inline() error { return c.InlineFrom(os.ReadFile) }

// InlineFrom is Inline for files that somebody else reads, by the paths that the context has for them.
func (c *Context) InlineFrom(read func(path string) ([]byte, error)) error {
	for _, r := range c.References() {
		content, err := read(r.Path)
		if err != nil {
			return fmt.Errorf("%s: %w", r.Field, err)
		}
		// beside certificates there may be remarks in any encoding
		if plain, err := textfile.Decode(content); err == nil {
			content = plain
		}
		if err := r.take(content); err != nil {
			return fmt.Errorf("%s: %s: %w", r.Field, r.Path, err)
		}
	}
	return nil
}

// Tidy puts those files into the context that clients would not understand as they are: saved with a byte-order mark
// or in UTF-16, a token that was wrapped.
func (c *Context) Tidy() error {
	for _, r := range c.References() {
		content, err := os.ReadFile(r.Path)
		if err != nil {
			return fmt.Errorf("%s: %w", r.Field, err)
		}
		plain, err := textfile.Decode(content)
		if r.Inline == "token" {
			var token string
			token, err = Token(content)
			plain = []byte(token)
		} else if err != nil {
			continue // beside certificates there may be remarks in any encoding
		}
		if err == nil && !bytes.Equal(bytes.TrimSpace(plain), bytes.TrimSpace(content)) {
			err = r.take(plain)
		}
		if err != nil {
			return fmt.Errorf("%s: %s: %w", r.Field, r.Path, err)
		}
	}
	return nil
}

package kubeconfig

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/fairlead/fairlead/internal/textfile"
)

// FileReference is a file that a context references.
type FileReference struct {
	// Field is the kubeconfig field with the path, and InlineField is the equivalent field for inline content.
	Field, InlineField string
	// Path is the path as written in the kubeconfig.
	Path string
	// setPath changes the path in the kubeconfig. replaceWithContent replaces the reference with the file's content.
	setPath            func(path string)
	replaceWithContent func(content []byte) error
}

// FileReferences returns the files that the context references.
func (c *Context) FileReferences() []FileReference {
	var list []FileReference
	addReference := func(field, inline string, path *string, setContent func([]byte) error) {
		if *path != "" {
			list = append(list, FileReference{Field: field, InlineField: inline, Path: *path,
				setPath: func(to string) { *path = to }, replaceWithContent: func(content []byte) error {
					if err := setContent(content); err != nil {
						return err
					}
					*path = ""
					return nil
				}})
		}
	}
	setData := func(to *Base64Data) func([]byte) error {
		return func(content []byte) error {
			if len(*to) > 0 {
				return errors.New("cannot be combined with inline data; remove either the file reference or the data")
			}
			*to = content
			return nil
		}
	}
	u := &c.User
	addReference("certificate-authority", "certificate-authority-data", &c.Cluster.CAFile, setData(&c.Cluster.CAData))
	addReference("client-certificate", "client-certificate-data", &u.CertificateFile, setData(&u.Certificate))
	addReference("client-key", "client-key-data", &u.KeyFile, setData(&u.Key))
	addReference("tokenFile", "token", &u.TokenFile, func(content []byte) (err error) {
		u.Token, err = ParseToken(content)
		return err
	})
	if u.Provider != nil && u.Provider.Config[OIDCIssuerCAFile] != "" {
		configuration := u.Provider.Config
		list = append(list, FileReference{Field: OIDCIssuerCAFile, InlineField: OIDCIssuerCAData,
			Path: configuration[OIDCIssuerCAFile], setPath: func(to string) { configuration[OIDCIssuerCAFile] = to },
			replaceWithContent: func(content []byte) error {
				delete(configuration, OIDCIssuerCAFile)
				configuration[OIDCIssuerCAData] = base64.StdEncoding.EncodeToString(content)
				return nil
			}})
	}
	return list
}

// ResolvePaths resolves relative file paths against dir, the directory of the kubeconfig.
func (c *Context) ResolvePaths(dir string) {
	for _, r := range c.FileReferences() {
		if !filepath.IsAbs(r.Path) {
			r.setPath(filepath.Join(dir, r.Path))
		}
	}
}

// InlineFiles replaces all file references with the content of the files.
func (c *Context) InlineFiles() error { return c.InlineFilesWith(textfile.ReadBytes) }

// InlineFilesWith is like InlineFiles, but calls read to get the content of each file.
func (c *Context) InlineFilesWith(read func(path string) ([]byte, error)) error {
	for _, r := range c.FileReferences() {
		content, err := read(r.Path)
		if err != nil {
			return fmt.Errorf("%s: %w", r.Field, err)
		}
		// Keep the raw content if it cannot be decoded, because a certificate file may have comments in any encoding.
		if decoded, err := textfile.Decode(content); err == nil {
			content = decoded
		}
		if err := r.replaceWithContent(content); err != nil {
			return fmt.Errorf("%s: %s: %w", r.Field, r.Path, err)
		}
	}
	return nil
}

// InlineMalformedFiles finds referenced files that Kubernetes clients cannot read, and replaces each such reference
// with the file's normalized content. It applies to files with a byte-order mark, files in UTF-16, and tokens that are
// wrapped over several lines.
func (c *Context) InlineMalformedFiles() error {
	for _, r := range c.FileReferences() {
		content, err := textfile.ReadBytes(r.Path)
		if err != nil {
			return fmt.Errorf("%s: %w", r.Field, err)
		}
		decoded, err := textfile.Decode(content)
		if r.InlineField == "token" {
			var token string
			token, err = ParseToken(content)
			decoded = []byte(token)
		} else if err != nil {
			// Leave a file that cannot be decoded as it is, because a certificate may have comments in any encoding.
			continue
		}
		if err == nil && !bytes.Equal(bytes.TrimSpace(decoded), bytes.TrimSpace(content)) {
			err = r.replaceWithContent(decoded)
		}
		if err != nil {
			return fmt.Errorf("%s: %s: %w", r.Field, r.Path, err)
		}
	}
	return nil
}

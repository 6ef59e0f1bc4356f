// Package certfile loads certificates and keys from PEM files, and reloads them when the files change.
//
// Keys may be in PKCS #8, PKCS #1 (RSA) or SEC 1 (EC) format, either unencrypted or encrypted (with PKCS #8 or legacy
// PEM headers). Files are checked on use, at most once a second, so a Kubernetes symlink swap or a cert-manager renewal
// takes effect at the next handshake. If the new content is invalid, the previous content stays in use and Problem
// returns the error.
package certfile

import (
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/youmark/pkcs8"

	"github.com/fairlead/fairlead/internal/textfile"
)

// Parse builds a certificate from PEM-encoded certificates and a private key. The first certificate must match the key.
func Parse(certificates, key, password []byte) (*tls.Certificate, error) {
	out := &tls.Certificate{}
	for block, rest := pem.Decode(certificates); block != nil; block, rest = pem.Decode(rest) {
		if block.Type == "CERTIFICATE" {
			out.Certificate = append(out.Certificate, block.Bytes)
		}
	}
	if len(out.Certificate) == 0 {
		return nil, errors.New("no PEM certificate found (-----BEGIN CERTIFICATE-----)")
	}
	var err error
	if out.Leaf, err = x509.ParseCertificate(out.Certificate[0]); err != nil {
		return nil, fmt.Errorf("cannot parse the first certificate: %w", err)
	}
	private, err := ParseKey(key, password)
	if err != nil {
		return nil, err
	}
	public, ok := private.Public().(interface{ Equal(x crypto.PublicKey) bool })
	if !ok || !public.Equal(out.Leaf.PublicKey) {
		return nil, errors.New("the private key does not match the first certificate")
	}
	out.PrivateKey = private
	return out, nil
}

// ParseKey parses a PEM-encoded private key.
func ParseKey(text, password []byte) (crypto.Signer, error) {
	for rest := text; ; {
		var block *pem.Block
		if block, rest = pem.Decode(rest); block == nil {
			return nil, errors.New("no PEM private key found (-----BEGIN PRIVATE KEY-----)")
		}
		if !strings.HasSuffix(block.Type, "PRIVATE KEY") {
			continue // key files often include EC parameters or certificates
		}
		key, err := parsePrivateKeyBlock(block, password)
		if err != nil {
			return nil, err
		}
		signer, ok := key.(crypto.Signer)
		if !ok {
			return nil, fmt.Errorf("unsupported signing key type %T", key)
		}
		return signer, nil
	}
}

var (
	errNoPassword    = errors.New("the key is encrypted, but no password was provided")
	errWrongPassword = errors.New("cannot decrypt the key: the password is incorrect or the file is corrupt")
)

func parsePrivateKeyBlock(block *pem.Block, password []byte) (any, error) {
	der := block.Bytes
	// Legacy PEM encryption is deprecated as weak, but it is supported because such key files are still in use. The
	// weakness matters little here, because the password is usually stored next to the key.
	if x509.IsEncryptedPEMBlock(block) { //nolint:staticcheck // see above
		if len(password) == 0 {
			return nil, errNoPassword
		}
		var err error
		if der, err = x509.DecryptPEMBlock(block, password); err != nil { //nolint:staticcheck // see above
			return nil, errWrongPassword
		}
	}
	switch block.Type {
	case "ENCRYPTED PRIVATE KEY":
		if len(password) == 0 {
			return nil, errNoPassword
		}
		key, err := pkcs8.ParsePKCS8PrivateKey(der, password)
		if err != nil {
			return nil, errWrongPassword // Discard the library's error, which could leak details of the key into logs.
		}
		return key, nil
	case "RSA PRIVATE KEY":
		key, err := x509.ParsePKCS1PrivateKey(der)
		return key, redactParseError(err)
	case "EC PRIVATE KEY":
		key, err := x509.ParseECPrivateKey(der)
		return key, redactParseError(err)
	case "PRIVATE KEY":
		key, err := x509.ParsePKCS8PrivateKey(der)
		return key, redactParseError(err)
	}
	return nil, fmt.Errorf(
		"unsupported PEM private key type %q; convert the key with \"openssl pkcs8 -topk8\"", block.Type)
}

// redactParseError replaces a parse error with one that cannot contain the file's contents.
func redactParseError(err error) error {
	if err == nil {
		return nil
	}
	return errors.New("the private key is corrupt or does not match its PEM type")
}

// Files holds the paths of a certificate and its key.
type Files struct {
	// Certificate is the file with the leaf certificate and any intermediates. CA is an optional file of CA
	// certificates, which are appended to the chain.
	Certificate, CA string
	Key             string
	// Password returns the key's password. It may be nil if the key is not encrypted.
	Password func() ([]byte, error)
}

// Pair is a certificate and key that are reloaded when their files change.
type Pair struct {
	files       Files
	watcher     fileWatcher
	certificate *tls.Certificate
}

// Open loads a Pair from files.
func Open(files Files) (*Pair, error) {
	p := &Pair{files: files, watcher: fileWatcher{paths: []string{files.Certificate, files.Key, files.CA}}}
	if err := p.watcher.poll(time.Now(), p.load); err != nil {
		return nil, err
	}
	return p, nil
}

// Get returns the current certificate, or the last valid certificate if the files are invalid.
func (p *Pair) Get() *tls.Certificate {
	p.watcher.mu.Lock()
	defer p.watcher.mu.Unlock()
	_ = p.watcher.pollLocked(time.Now(), p.load) // Ignore the error, which Pair.Problem reports.
	return p.certificate
}

// Problem returns the error that prevents the files' current content from being used, or nil.
func (p *Pair) Problem() error {
	return p.watcher.poll(time.Now(), p.load)
}

func (p *Pair) load() error {
	var password []byte
	if p.files.Password != nil {
		var err error
		if password, err = p.files.Password(); err != nil {
			return err
		}
	}
	certificates, err := readPEM(p.files.Certificate)
	if err != nil {
		return err
	}
	key, err := readPEM(p.files.Key)
	if err != nil {
		return err
	}
	value, err := Parse(certificates, key, password)
	if err != nil {
		return fmt.Errorf("%s with %s: %w", p.files.Certificate, p.files.Key, err)
	}
	if p.files.CA != "" {
		list, err := readCertificates(p.files.CA)
		if err != nil {
			return err
		}
		for _, c := range list {
			value.Certificate = append(value.Certificate, c.Raw)
		}
	}
	p.certificate = value
	return nil
}

// Pool is a set of CA certificates that is reloaded when its file changes.
type Pool struct {
	path         string
	watcher      fileWatcher
	certificates []*x509.Certificate
	certPool     *x509.CertPool
}

// OpenPool loads a Pool from the named file.
func OpenPool(name string) (*Pool, error) {
	p := &Pool{path: name, watcher: fileWatcher{paths: []string{name}}}
	if err := p.watcher.poll(time.Now(), p.load); err != nil {
		return nil, err
	}
	return p, nil
}

// Get returns the current CAs, or the last valid CAs if the file is invalid.
func (p *Pool) Get() *x509.CertPool {
	p.watcher.mu.Lock()
	defer p.watcher.mu.Unlock()
	_ = p.watcher.pollLocked(time.Now(), p.load) // Ignore the error, which Pool.Problem reports.
	return p.certPool
}

// Problem returns the error that prevents the file's current content from being used, or nil.
func (p *Pool) Problem() error {
	return p.watcher.poll(time.Now(), p.load)
}

func (p *Pool) load() error {
	list, err := readCertificates(p.path)
	if err != nil {
		return err
	}
	pool := x509.NewCertPool()
	for _, c := range list {
		pool.AddCert(c)
	}
	p.certificates, p.certPool = list, pool
	return nil
}

// readPEM returns a file's decoded text. It returns the raw bytes if the file is not text, because a revocation list
// may be in DER format.
func readPEM(name string) ([]byte, error) {
	content, err := os.ReadFile(name)
	if text, decodeErr := textfile.Decode(content); decodeErr == nil {
		content = text
	}
	return content, err
}

func readCertificates(name string) ([]*x509.Certificate, error) {
	content, err := readPEM(name)
	if err != nil {
		return nil, err
	}
	var list []*x509.Certificate
	for block, rest := pem.Decode(content); block != nil; block, rest = pem.Decode(rest) {
		if block.Type != "CERTIFICATE" {
			continue
		}
		c, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		list = append(list, c)
	}
	if len(list) == 0 {
		return nil, fmt.Errorf("%s: no PEM certificate found (-----BEGIN CERTIFICATE-----)", name)
	}
	return list, nil
}

// pollInterval is the minimum time between checks for changed files.
const pollInterval = time.Second

// fileWatcher detects changes to files by polling.
type fileWatcher struct {
	paths []string

	mu          sync.Mutex
	loadedInfos []os.FileInfo
	lastPollAt  time.Time
	lastErr     error
}

// poll acquires the lock and calls pollLocked.
func (w *fileWatcher) poll(now time.Time, read func() error) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.pollLocked(now, read)
}

// pollLocked calls read if the files have changed or the last attempt failed, at most once per pollInterval. The caller
// must hold w.mu.
func (w *fileWatcher) pollLocked(now time.Time, read func() error) error {
	if !w.lastPollAt.IsZero() && now.Sub(w.lastPollAt) < pollInterval && now.After(w.lastPollAt) {
		return w.lastErr
	}
	w.lastPollAt = now
	// Stat before reading, so that a change in between is detected by the next poll.
	infos, err := statFiles(w.paths)
	if err == nil && w.lastErr == nil && sameFiles(infos, w.loadedInfos) {
		return nil
	}
	if err == nil {
		err = read()
	}
	if w.lastErr = err; err == nil {
		w.loadedInfos = infos
	}
	return err
}

func statFiles(names []string) ([]os.FileInfo, error) {
	infos := make([]os.FileInfo, 0, len(names))
	for _, name := range names {
		if name == "" {
			continue
		}
		info, err := os.Stat(name)
		if err != nil {
			return nil, err
		}
		infos = append(infos, info)
	}
	return infos, nil
}

func sameFiles(a, b []os.FileInfo) bool {
	return slices.EqualFunc(a, b, func(a, b os.FileInfo) bool {
		return os.SameFile(a, b) && a.Size() == b.Size() && a.ModTime().Equal(b.ModTime())
	})
}

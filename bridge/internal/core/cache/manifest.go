package cache

import (
	"errors"
	"fmt"
	"time"

	"github.com/fairlead/fairlead/internal/truncate"
	"github.com/fairlead/fairlead/proto/cats"
)

// This file checks that a manifest has the structure that Clouddriver's KubernetesManifest class assumes. The accessors
// of that class throw an exception otherwise. One invalid resource would then break every Clouddriver response that
// includes it, including responses that also cover other accounts.

// readManifest reads a manifest and validates it against key.
func (r *jsonReader) readManifest(key cats.Key) error {
	var apiVersion, kind []byte
	hasMetadata := false
	err := r.readObject(func(name []byte) (err error) {
		switch string(name) {
		case "apiVersion":
			apiVersion, err = r.readString("apiVersion")
		case "kind":
			kind, err = r.readString("kind")
		case "metadata":
			hasMetadata = true
			err = r.readMetadata(key)
		case "spec", "status":
			// Clouddriver's handlers for built-in kinds, such as KubernetesStatefulSetHandler, require spec and status
			// to be objects. For custom resources, Clouddriver accepts any value since 1.27
			// (KubernetesManifest.getSpecAsMap).
			if c := r.peek(); c != '{' && c != 'n' && key.Type.Native() {
				return fmt.Errorf("%s is not an object", name)
			}
			err = r.skipValue()
		default:
			err = r.skipValue()
		}
		return err
	})
	switch {
	case err != nil:
		return fmt.Errorf("manifest: %w", err)
	case !hasMetadata:
		return errors.New("manifest: metadata is missing")
	case cats.TypeOf(string(apiVersion), string(kind)) != key.Type:
		return fmt.Errorf(
			"manifest has kind %q and apiVersion %q, but the cache key has type %s",
			truncate.Text(string(kind), maxQuotedLength),
			truncate.Text(string(apiVersion), maxQuotedLength),
			key.Type,
		)
	}
	return nil
}

func (r *jsonReader) readMetadata(key cats.Key) error {
	var name, namespace []byte
	err := r.readObject(func(field []byte) (err error) {
		switch string(field) {
		case "name":
			name, err = r.readString("name")
		case "namespace":
			namespace, err = r.readString("namespace")
		case "uid":
			_, err = r.readString("uid")
		case "resourceVersion":
			_, err = r.readString("resourceVersion")
		case "generateName":
			_, err = r.readString("generateName")
		case "creationTimestamp":
			err = r.readTimestamp("creationTimestamp")
		case "labels":
			err = r.readStringMap("labels")
		case "annotations":
			err = r.readStringMap("annotations")
		case "ownerReferences":
			err = r.readOwnerReferences()
		default:
			err = r.skipValue()
		}
		return err
	})
	switch {
	case err != nil:
		return fmt.Errorf("metadata: %w", err)
	case !matchesKeyPart(name, key.Name):
		return fmt.Errorf("metadata.name is %q, but the cache key has %q", truncate.Text(string(name), maxQuotedLength),
			truncate.Text(key.Name, maxQuotedLength))
	case !matchesKeyPart(namespace, key.Scope):
		return fmt.Errorf("metadata.namespace is %q, but the cache key has %q", truncate.Text(string(namespace), maxQuotedLength),
			truncate.Text(key.Scope, maxQuotedLength))
	}
	return nil
}

func (r *jsonReader) readTimestamp(name string) error {
	if null, err := r.consumeNull(); null || err != nil {
		return err
	}
	t, err := r.readString(name)
	if err != nil {
		return err
	}
	if _, err := time.Parse(time.RFC3339, string(t)); err != nil {
		return fmt.Errorf("%s %q is not a valid timestamp", name, truncate.Text(string(t), maxQuotedLength))
	}
	return nil
}

// readStringMap reads null or an object whose values are all strings.
func (r *jsonReader) readStringMap(name string) error {
	if null, err := r.consumeNull(); null || err != nil {
		return err
	}
	return r.readObject(func([]byte) error {
		if r.peek() != '"' {
			return fmt.Errorf("%s contains a value that is not a string", name)
		}
		return r.skipValue()
	})
}

func (r *jsonReader) readOwnerReferences() error {
	if null, err := r.consumeNull(); null || err != nil {
		return err
	}
	return r.readArray("ownerReferences", func(r *jsonReader) error {
		return r.readObject(func(name []byte) (err error) {
			switch string(name) {
			case "apiVersion", "kind", "name", "uid":
				_, err = r.readString("owner reference field")
			default:
				err = r.skipValue()
			}
			return err
		})
	})
}

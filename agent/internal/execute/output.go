package execute

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
)

// outputError wraps a failure to write the operation's output.
type outputError struct{ err error }

func (e *outputError) Error() string { return fmt.Sprintf("write output: %v", e.err) }
func (e *outputError) Unwrap() error { return e.err }

// printObject writes a resource as JSON. Like kubectl by default, it omits managedFields unless the
// operation requests them.
func (r *execution) printObject(object runtime.Object) error {
	u, ok := object.(*unstructured.Unstructured)
	if !ok {
		return fmt.Errorf("the API server returned %T instead of a resource", object)
	}
	text, err := encodeObject(u.Object, r.keepManagedFields)
	if err != nil {
		return err
	}
	if _, err := r.output.Write(append(text, '\n')); err != nil {
		return &outputError{err}
	}
	return nil
}

// printObjects writes a single resource as is, and multiple resources as a v1 List.
func (r *execution) printObjects(objects []runtime.Object) error {
	if len(objects) == 1 {
		return r.printObject(objects[0])
	}
	list := &listWriter{output: r.output, metadataJSON: "{}"}
	for _, o := range objects {
		u, ok := o.(*unstructured.Unstructured)
		if !ok {
			return fmt.Errorf("the API server returned %T instead of a resource", o)
		}
		if err := list.write(u.Object); err != nil {
			return err
		}
	}
	return list.finish()
}

// encodeObject encodes object as JSON. Like Kubernetes, it does not escape HTML.
func encodeObject(object map[string]any, keepManagedFields bool) ([]byte, error) {
	if metadata, ok := object["metadata"].(map[string]any); ok && !keepManagedFields {
		delete(metadata, "managedFields")
	}
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(object); err != nil {
		return nil, fmt.Errorf("encode resource: %w", err)
	}
	return bytes.TrimRight(text.Bytes(), "\n"), nil
}

// listWriter streams a v1 List.
type listWriter struct {
	output io.Writer
	// metadataJSON is the list's metadata as JSON. kubectl includes a resourceVersion only for lists that it read from
	// the server.
	metadataJSON  string
	headerWritten bool
}

// writeWithLastApplied writes a resource for a read operation, after restoring the last-applied annotation that
// Clouddriver needs.
func (w *listWriter) writeWithLastApplied(object map[string]any) error {
	restoreLastApplied(object)
	return w.write(object)
}

func (w *listWriter) write(object map[string]any) error {
	text, err := encodeObject(object, false)
	if err != nil {
		return err
	}
	prefix := []byte(",\n")
	if !w.headerWritten {
		w.headerWritten = true
		prefix = []byte(`{"apiVersion":"v1","items":[` + "\n")
	}
	if _, err := w.output.Write(append(prefix, text...)); err != nil {
		return &outputError{err}
	}
	return nil
}

func (w *listWriter) finish() error {
	text := "\n],"
	if !w.headerWritten {
		text = `{"apiVersion":"v1","items":[],`
	}
	if _, err := io.WriteString(w.output, text+`"kind":"List","metadata":`+w.metadataJSON+"}\n"); err != nil {
		return &outputError{err}
	}
	return nil
}

package cli

import (
	"bytes"
	"io"
)

// jsonArray writes an array in parts. The whole is what WriteJSON would write.
type jsonArray[T any] struct {
	w     io.Writer
	begun bool
}

func (a *jsonArray[T]) append(items []T) error {
	if len(items) == 0 {
		return nil
	}
	var text bytes.Buffer
	if err := WriteJSON(&text, items); err != nil {
		return err
	}
	part := bytes.TrimSuffix(text.Bytes(), []byte("\n]\n"))
	if a.begun {
		part[0] = ',' // in place of the opening bracket
	}
	a.begun = true
	_, err := a.w.Write(part)
	return err
}

func (a *jsonArray[T]) close() error {
	end := "[]\n"
	if a.begun {
		end = "\n]\n"
	}
	_, err := io.WriteString(a.w, end)
	return err
}

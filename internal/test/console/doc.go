// Package console tests the web console, on sample data, in a whole gateway and in a browser. It has tests only.
package console

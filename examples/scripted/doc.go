// Package scripted is a test with a scripted group coordinator. It shows how a real
// client reacts to the coordinator's responses.
package scripted

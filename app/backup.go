package app

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/dustin/go-humanize"
	"github.com/dustin/go-humanize/english"
	"github.com/spf13/cobra"

	"github.com/iggykafka/gateway/app/internal/backup"
	"github.com/iggykafka/gateway/app/internal/command"
	"github.com/iggykafka/gateway/app/internal/terminal"
	"github.com/iggykafka/gateway/core/backend/chosen"
	"github.com/iggykafka/gateway/core/backend/embedded"
	"github.com/iggykafka/gateway/internal/storage/archive"
)

func backupCommand(ctx context.Context, flags *configFlags) *cobra.Command {
	return flags.command(&cobra.Command{
		Use: "backup FILE", Short: "Save a running gateway's whole store, as it is at one instant", Args: archiveArgument,
		Long: "Save the whole embedded store, as it is at one instant, while its gateway keeps serving.\n" +
			"Run the command on the gateway's machine, as its user or as root. FILE is replaced only\n" +
			"by a complete backup. With -, the archive goes to standard output.",
		Example: "  kafka-gateway storage backup backup.tar --config gateway.yaml\n" +
			"  docker exec gateway kafka-gateway storage backup - > backup.tar",
	}, func(p program, l loaded, args []string) error { return p.backUp(p.interruptible(ctx), l, args[0]) })
}

func restoreCommand(ctx context.Context, flags *configFlags) *cobra.Command {
	var dryRun bool
	c := flags.command(&cobra.Command{
		Use: "restore FILE", Short: "Create a store from a backup; --dry-run only checks the archive", Args: archiveArgument,
		Long: "Create an embedded store in storage.dir from an archive of storage backup. With -, the\n" +
			"archive comes from standard input. The command never changes an existing store, and can\n" +
			"be repeated if it was interrupted.",
		Example: "  kafka-gateway storage restore backup.tar --dry-run\n  kafka-gateway storage restore backup.tar --storage.dir restored",
	}, func(p program, l loaded, args []string) error {
		return p.restore(p.interruptible(ctx), l, args[0], dryRun)
	})
	c.Flags().BoolVar(&dryRun, "dry-run", false, "only check that the archive is complete and unchanged")
	return c
}

func archiveArgument(c *cobra.Command, args []string) error {
	if len(args) == 0 || args[0] == "" {
		return errors.New("name the archive's FILE, or - for a standard stream")
	}
	return command.NoArgs(c, args[1:])
}

// requireBackups is requireEmbedded with advice for the project's other backends.
func (l loaded) requireBackups(action string) error {
	err := l.requireEmbedded(action)
	switch chosen.Choice(l.Storage.Backend) {
	case chosen.Iggy:
		return fmt.Errorf("%w: stop the gateways and then Iggy, and copy Iggy's whole data directory", err)
	case chosen.Memory:
		return fmt.Errorf("%w: to keep data, run the gateway with storage.backend=embedded", err)
	}
	return err
}

func (p program) backUp(ctx context.Context, l loaded, file string) error {
	if err := cmp.Or(l.requireBackups("backup"), l.checkStoreExists()); err != nil {
		return err
	}
	if file == "-" && terminal.Is(p.out) {
		return errors.New("standard output is a terminal: name a FILE, or redirect the output; with docker exec and kubectl exec, leave out -t")
	}
	p.onHangup(func() {}) // a terminal that closes then interrupts the backup, which removes its file
	progress := terminal.StartProgress(p.err, "backing up")
	var size int64
	request := backup.Request{Dir: l.Storage.Dir, Progress: func(written, total int64) {
		size = written
		progress.Note(humanize.IBytes(uint64(written)) + " of " + humanize.IBytes(uint64(total)))
	}}
	var saved archive.Manifest
	var err error
	messages := p.out
	if file == "-" {
		messages = p.err
		saved, err = request.ToStream(ctx, p.out)
	} else {
		saved, err = request.ToFile(ctx, file)
	}
	progress.Stop()
	if err != nil {
		return err
	}
	fmt.Fprintf(messages, "Saved %s: %s.\n", humanize.IBytes(uint64(size)), describeBackup(saved))
	return nil
}

func (p program) restore(ctx context.Context, l loaded, file string, dryRun bool) error {
	from := p.in
	if file != "-" {
		if info, err := os.Stat(file); err == nil && info.IsDir() {
			return fmt.Errorf("%s is a directory, and not an archive: to restore a copy of a store, copy it back with cp -a", file)
		}
		opened, err := os.Open(file)
		if err != nil {
			return err
		}
		defer opened.Close()
		from = opened
	}
	if terminal.Is(from) {
		return errors.New("standard input is a terminal: name a FILE, or redirect the input; with docker and kubectl, use -i without -t")
	}
	progress := terminal.StartProgress(p.err, "reading the archive")
	defer progress.Stop()
	from = backup.Input(ctx, from, func(read int64) { progress.Note(humanize.IBytes(uint64(read))) })
	if dryRun {
		return checkArchive(from, progress.Above(p.out))
	}
	if err := l.requireBackups("restore"); err != nil {
		return err
	}
	restored, err := embedded.Restore(from, l.Storage.Config, embedded.Options{})
	if err != nil {
		return fmt.Errorf("the restore has failed: %w", err)
	}
	fmt.Fprintf(progress.Above(p.out), "Restored into %s: %s.\n", l.Storage.Dir, describeBackup(restored))
	return nil
}

func checkArchive(from io.Reader, out io.Writer) error {
	r, err := archive.NewReader(from)
	if err == nil {
		err = r.CopyTo(archive.Discard{})
	}
	if err != nil {
		return fmt.Errorf("the check has failed: %w", err)
	}
	fmt.Fprintf(out, "The archive is complete: %s.\n", describeBackup(r.Manifest))
	return nil
}

func describeBackup(m archive.Manifest) string {
	return fmt.Sprintf("%s, %s and all metadata, as of %s",
		english.Plural(m.Topics, "topic", ""), english.Plural(m.Segments, "segment", ""), m.Moment.Format("2006-01-02T15:04:05.000Z07:00"))
}

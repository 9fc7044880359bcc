package backup

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"filippo.io/age"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// magic is the beginning of every file that age has encrypted.
const magic = "age-encryption.org/"

// IsEncrypted reports whether the input begins as the file of a backup does. It consumes nothing.
func IsEncrypted(r *bufio.Reader) bool {
	begin, _ := r.Peek(len(magic))
	return string(begin) == magic
}

// Lock is what a backup is encrypted for.
type Lock struct{ recipients []age.Recipient }

// NewLock returns the Lock for the passphrase in a file, or for public keys of age, which may also be in a file.
func NewLock(passphraseFile string, recipients []string, recipientsFile string) (Lock, error) {
	if (passphraseFile != "") == (len(recipients) > 0 || recipientsFile != "") {
		return Lock{}, errors.New("a backup is always encrypted: set either --passphrase-file, or --recipient or " +
			"--recipients-file")
	}
	if passphraseFile != "" {
		passphrase, err := readPassphrase(passphraseFile)
		if err != nil {
			return Lock{}, err
		}
		r, err := age.NewScryptRecipient(passphrase)
		return Lock{[]age.Recipient{r}}, err
	}
	text := strings.Join(recipients, "\n")
	if recipientsFile != "" {
		more, err := readText(recipientsFile)
		if err != nil {
			return Lock{}, fmt.Errorf("--recipients-file: %w", err)
		}
		text += "\n" + string(more)
	}
	parsed, err := age.ParseRecipients(strings.NewReader(text))
	if err != nil { // it may quote a private key that was given by mistake
		return Lock{}, errors.New("each recipient must be a public key of age, which begins with age1")
	}
	return Lock{parsed}, nil
}

// Encrypt compresses and encrypts what write writes. If write fails, the output lacks its end, and is never accepted.
func (l Lock) Encrypt(w io.Writer, write func(io.Writer) error) error {
	encrypted, err := age.Encrypt(w, l.recipients...)
	if err != nil {
		return fmt.Errorf("encrypting the backup: %w", err)
	}
	compressed, err := gzip.NewWriterLevel(encrypted, gzip.BestSpeed)
	if err == nil {
		err = write(compressed)
	}
	if err == nil {
		err = compressed.Close()
	}
	if err == nil {
		err = encrypted.Close()
	}
	return err
}

// Key decrypts backups.
type Key struct{ identities []age.Identity }

// maxWorkFactor limits the memory that a file can demand for its passphrase to 1 GiB. age itself uses 18.
const maxWorkFactor = 20

// NewKey returns the Key for the passphrase in a file, or for a file with private keys of age.
func NewKey(passphraseFile, identityFile string) (Key, error) {
	if (passphraseFile != "") == (identityFile != "") {
		return Key{}, errors.New("a backup is encrypted: set either --passphrase-file or --identity-file")
	}
	if passphraseFile != "" {
		passphrase, err := readPassphrase(passphraseFile)
		if err != nil {
			return Key{}, err
		}
		id, err := age.NewScryptIdentity(passphrase)
		if err != nil {
			return Key{}, err
		}
		id.SetMaxWorkFactor(maxWorkFactor)
		return Key{[]age.Identity{id}}, nil
	}
	text, err := readText(identityFile)
	if err != nil {
		return Key{}, fmt.Errorf("--identity-file: %w", err)
	}
	parsed, err := age.ParseIdentities(bytes.NewReader(text))
	if err != nil { // it may quote the file
		return Key{}, fmt.Errorf("--identity-file %s must hold private keys as age-keygen writes them", identityFile)
	}
	return Key{parsed}, nil
}

// Decrypt returns the archive in the file of a backup.
func (k Key) Decrypt(r *bufio.Reader) (io.Reader, error) {
	if _, err := r.Peek(1); err != nil {
		return nil, damaged(err)
	}
	if !IsEncrypted(r) {
		return nil, ErrForeign
	}
	plain, err := age.Decrypt(r, k.identities...)
	if errors.As(err, new(*age.NoIdentityMatchError)) {
		return nil, ErrLocked
	}
	if err != nil {
		return nil, damaged(err)
	}
	archive, err := gzip.NewReader(plain)
	if errors.Is(err, gzip.ErrHeader) {
		return nil, ErrForeign
	}
	if err != nil {
		return nil, damaged(err)
	}
	return archive, nil
}

// readPassphrase returns the content of a file without the line end that editors add.
func readPassphrase(file string) (string, error) {
	b, err := readText(file)
	if err != nil {
		return "", fmt.Errorf("--passphrase-file: %w", err)
	}
	passphrase := strings.TrimRight(string(b), "\r\n")
	if strings.TrimSpace(passphrase) == "" {
		return "", fmt.Errorf("--passphrase-file %s is empty", file)
	}
	return passphrase, nil
}

// readText reads a file as an editor shows it: without a byte order mark, and converted from UTF-16 if that says so.
func readText(file string) ([]byte, error) {
	b, err := os.ReadFile(file)
	if err == nil {
		b, _, err = transform.Bytes(unicode.BOMOverride(transform.Nop), b)
	}
	return b, err
}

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

// ageMagic is the prefix of every file that is encrypted with age.
const ageMagic = "age-encryption.org/"

// IsEncrypted reports whether the input starts like an encrypted backup file. It consumes no input.
func IsEncrypted(r *bufio.Reader) bool {
	begin, _ := r.Peek(len(ageMagic))
	return string(begin) == ageMagic
}

// Encrypter encrypts backups for a passphrase or for age recipients.
type Encrypter struct{ recipients []age.Recipient }

// NewEncrypter returns an Encrypter for the passphrase in a file, or for age public keys, which are given directly or
// in a file.
func NewEncrypter(passphraseFile string, recipients []string, recipientsFile string) (Encrypter, error) {
	if (passphraseFile != "") == (len(recipients) > 0 || recipientsFile != "") {
		return Encrypter{}, errors.New("a backup is always encrypted: set either --passphrase-file, " +
			"or --recipient or --recipients-file")
	}
	if passphraseFile != "" {
		passphrase, err := readPassphrase(passphraseFile)
		if err != nil {
			return Encrypter{}, err
		}
		r, err := age.NewScryptRecipient(passphrase)
		return Encrypter{[]age.Recipient{r}}, err
	}
	text := strings.Join(recipients, "\n")
	if recipientsFile != "" {
		more, err := readText(recipientsFile)
		if err != nil {
			return Encrypter{}, fmt.Errorf("--recipients-file: %w", err)
		}
		text += "\n" + string(more)
	}
	parsed, err := age.ParseRecipients(strings.NewReader(text))
	if err != nil { // The error is dropped, because it may quote a private key that was given by mistake.
		return Encrypter{}, errors.New("each recipient must be a public key of age, which begins with age1")
	}
	return Encrypter{parsed}, nil
}

// Encrypt compresses and encrypts what the callback writes, and sends the result to w. If the callback fails, the
// output is left truncated, so it is never accepted as a backup.
func (l Encrypter) Encrypt(w io.Writer, write func(io.Writer) error) error {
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

// maxScryptWorkFactor is the highest scrypt work factor that a backup file may specify. It limits decryption to 1 GiB
// of memory. The age library's default is 18.
const maxScryptWorkFactor = 20

// NewKey returns the Key for a passphrase file or for an age identity file.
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
		id.SetMaxWorkFactor(maxScryptWorkFactor)
		return Key{[]age.Identity{id}}, nil
	}
	text, err := readText(identityFile)
	if err != nil {
		return Key{}, fmt.Errorf("--identity-file: %w", err)
	}
	parsed, err := age.ParseIdentities(bytes.NewReader(text))
	if err != nil { // The error is dropped, because it may quote the file.
		return Key{}, fmt.Errorf("--identity-file %s must hold private keys as age-keygen writes them", identityFile)
	}
	return Key{parsed}, nil
}

// Decrypt decrypts and decompresses a backup file, and returns the archive.
func (k Key) Decrypt(r *bufio.Reader) (io.Reader, error) {
	if _, err := r.Peek(1); err != nil {
		return nil, wrapDamaged(err)
	}
	if !IsEncrypted(r) {
		return nil, ErrNotBackup
	}
	plain, err := age.Decrypt(r, k.identities...)
	if errors.As(err, new(*age.NoIdentityMatchError)) {
		return nil, ErrWrongKey
	}
	if err != nil {
		return nil, wrapDamaged(err)
	}
	archive, err := gzip.NewReader(plain)
	if errors.Is(err, gzip.ErrHeader) {
		return nil, ErrNotBackup
	}
	if err != nil {
		return nil, wrapDamaged(err)
	}
	return archive, nil
}

// readPassphrase returns the content of a file without the trailing newline that editors add.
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

// readText reads a text file and strips any byte order mark. If the mark indicates UTF-16, it converts the text to
// UTF-8.
func readText(file string) ([]byte, error) {
	b, err := os.ReadFile(file)
	if err == nil {
		b, _, err = transform.Bytes(unicode.BOMOverride(transform.Nop), b)
	}
	return b, err
}

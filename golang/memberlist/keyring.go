// The keys of a cluster. The engine does the encryption, with a copy that the driver keeps current.

package memberlist

import (
	"errors"
	"slices"
	"sync"
	"sync/atomic"
)

// Keyring holds AES keys: the primary one encrypts, and each decrypts. To change a cluster's key, call AddKey on all
// members, then UseKey on all, then RemoveKey. Any goroutine may call the methods.
type Keyring struct {
	lock    sync.RWMutex
	ring    []string      // the primary key first; strings, so that no caller can change a key in place
	version atomic.Uint64 // rises after each change
}

// NewKeyring returns a ring of primaryKey and keys. If both are empty, so is the ring, and nothing is encrypted.
func NewKeyring(keys [][]byte, primaryKey []byte) (*Keyring, error) {
	if len(primaryKey) > 0 {
		keys = append([][]byte{primaryKey}, keys...)
	} else if len(keys) > 0 {
		return nil, errors.New("empty primary key not allowed")
	}
	k := new(Keyring)
	for _, key := range keys {
		if err := k.AddKey(key); err != nil {
			return nil, err
		}
	}
	return k, nil
}

// ValidateKey accepts the key sizes of AES: 16, 24 and 32 bytes.
func ValidateKey(key []byte) error {
	switch len(key) {
	case 16, 24, 32:
		return nil
	}
	return errors.New("key size must be 16, 24 or 32 bytes")
}

// AddKey adds a key that the ring lacks. The first key of a ring becomes its primary.
func (k *Keyring) AddKey(key []byte) error {
	return k.edit(key, func(index int) error {
		err := ValidateKey(key)
		if err == nil && index < 0 {
			k.ring = append(k.ring, string(key))
		}
		return err
	})
}

// UseKey makes a key of the ring the primary.
func (k *Keyring) UseKey(key []byte) error {
	return k.edit(key, func(index int) error {
		if index < 0 {
			return errors.New("requested key is not in the keyring")
		}
		copy(k.ring[1:], k.ring[:index])
		k.ring[0] = string(key)
		return nil
	})
}

// RemoveKey removes any key but the primary. An unknown key is no error.
func (k *Keyring) RemoveKey(key []byte) error {
	return k.edit(key, func(index int) error {
		if index == 0 {
			return errors.New("removing the primary key is not allowed")
		}
		if index > 0 {
			k.ring = slices.Delete(k.ring, index, index+1)
		}
		return nil
	})
}

// edit runs change under the lock, with the index of the key or -1.
func (k *Keyring) edit(key []byte, change func(index int) error) error {
	k.lock.Lock()
	defer k.lock.Unlock()
	err := change(slices.Index(k.ring, string(key)))
	if err == nil {
		k.version.Add(1)
	}
	return err
}

// GetKeys returns copies of all keys, the primary first.
func (k *Keyring) GetKeys() [][]byte {
	k.lock.RLock()
	defer k.lock.RUnlock()
	keys := make([][]byte, len(k.ring))
	for i, key := range k.ring {
		keys[i] = []byte(key)
	}
	return keys
}

// GetPrimaryKey returns a copy of the key that encrypts, or nil if the ring is empty.
func (k *Keyring) GetPrimaryKey() []byte {
	if keys := k.GetKeys(); len(keys) > 0 {
		return keys[0]
	}
	return nil
}

// Command velero-uploader backs up and restores a directory with Velero's own Kopia uploader.
//
// It makes the calls that Velero's data mover makes for a volume, but needs no cluster: the Kopia repository
// is a local directory, which the first backup creates.
//
//	velero-uploader backup REPOSITORY DIRECTORY
//	velero-uploader restore REPOSITORY DIRECTORY SNAPSHOT UPLOADER_CONFIG
//
// UPLOADER_CONFIG is the field `spec.uploaderConfig` of a Restore, as JSON. A backup prints the snapshot's ID
// and the number of bytes that it read, as JSON.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"log"
	"os"
	"path/filepath"
	"time"

	"github.com/kopia/kopia/repo"
	"github.com/kopia/kopia/repo/blob/filesystem"
	"github.com/kopia/kopia/snapshot/upload"
	"github.com/sirupsen/logrus"
	velerov1 "github.com/vmware-tanzu/velero/pkg/apis/velero/v1"
	"github.com/vmware-tanzu/velero/pkg/uploader"
	"github.com/vmware-tanzu/velero/pkg/uploader/kopia"
	"github.com/vmware-tanzu/velero/pkg/uploader/util"
)

const password = "test"

type noProgress struct{}

func (noProgress) UpdateProgress(*uploader.Progress) {}

func main() {
	arguments := os.Args[1:]
	isBackup := len(arguments) == 3 && arguments[0] == "backup"
	if !isBackup && (len(arguments) != 5 || arguments[0] != "restore") {
		log.Fatal("usage: velero-uploader backup|restore REPOSITORY DIRECTORY [SNAPSHOT UPLOADER_CONFIG]")
	}
	ctx := context.Background()
	repository, err := open(ctx, arguments[1])
	if err != nil {
		log.Fatal(err)
	}
	session := func(ctx context.Context, writer repo.RepositoryWriter) error {
		if isBackup {
			return backup(ctx, writer, arguments[2])
		}
		return restore(ctx, writer, arguments[2], arguments[3], arguments[4])
	}
	err = repo.WriteSession(ctx, repository, repo.WriteSessionOptions{}, session)
	if err = errors.Join(err, repository.Close(ctx)); err != nil {
		log.Fatal(err)
	}
}

// open opens the repository in a directory. A new one gets Kopia's default format, as in Velero.
func open(ctx context.Context, directory string) (repo.Repository, error) {
	config := filepath.Join(directory, "kopia.config")
	if _, err := os.Stat(config); err != nil {
		storage, err := filesystem.New(ctx, &filesystem.Options{Path: filepath.Join(directory, "blobs")}, true)
		if err != nil {
			return nil, err
		}
		if err := repo.Initialize(ctx, storage, &repo.NewRepositoryOptions{}, password); err != nil {
			return nil, err
		}
		if err := repo.Connect(ctx, config, storage, password, &repo.ConnectOptions{}); err != nil {
			return nil, err
		}
	}
	return repo.Open(ctx, config, password, &repo.Options{})
}

func backup(ctx context.Context, writer repo.RepositoryWriter, directory string) error {
	logger := logrus.New()
	progress := &upload.CountingUploadProgress{}
	files := upload.NewUploader(writer)
	files.Progress, files.FailFast = progress, true
	tags := map[string]string{
		uploader.SnapshotRequesterTag: "snapshot-data-upload-download",
		uploader.SnapshotUploaderTag:  uploader.KopiaType,
	}
	config := map[string]string{kopia.UploaderConfigMultipartKey: "true"}
	snapshot, _, err := kopia.Backup(
		ctx, files, writer, directory, "/volume", false, "", uploader.PersistentVolumeFilesystem, config, tags, logger,
	)
	if err != nil {
		return err
	}
	result := map[string]any{"snapshot": snapshot.ID, "read": progress.Snapshot().TotalHashedBytes}
	return json.NewEncoder(os.Stdout).Encode(result)
}

func restore(ctx context.Context, writer repo.RepositoryWriter, directory, snapshot, configJSON string) error {
	var config velerov1.UploaderConfigForRestore
	if err := json.Unmarshal([]byte(configJSON), &config); err != nil {
		return err
	}
	logger := logrus.New()
	progress := kopia.NewProgress(noProgress{}, time.Minute, logger)
	_, _, err := kopia.Restore(
		ctx, writer, progress, snapshot, directory, uploader.PersistentVolumeFilesystem,
		util.StoreRestoreConfig(&config), logger, make(chan struct{}),
	)
	return err
}

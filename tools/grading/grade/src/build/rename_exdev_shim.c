// A replacement for rename() that is preloaded into the compiler.
//
// rustc writes each library in a temporary directory and then renames it into place. On Linux 5.13
// to 5.18, Landlock makes every rename between directories fail with EXDEV. In that case, this
// function copies the file and deletes the original.
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <unistd.h>

int rename(const char *from, const char *to) {
  if (renameat(AT_FDCWD, from, AT_FDCWD, to) == 0) return 0;
  if (errno != EXDEV) return -1;
  struct stat status;
  int in = open(from, O_RDONLY | O_CLOEXEC);
  if (in < 0 || fstat(in, &status)) return -1;
  unlink(to);
  int out = open(to, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, status.st_mode & 0777);
  ssize_t copied = out < 0 ? -1 : 1;
  while (copied > 0) copied = sendfile(out, in, NULL, 1 << 30);
  close(in);
  if (out < 0 || close(out) || copied < 0) return -1;
  return unlink(from);
}

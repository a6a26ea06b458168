/* Preloaded into a process, adds the seconds in the file OFFSET_PATH to its wall clock. */

#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

static int (*real_clock_gettime)(clockid_t, struct timespec *);
static const volatile int64_t *offset;

__attribute__((constructor)) static void load(void) {
    int file = open(OFFSET_PATH, O_RDONLY);
    offset = mmap(NULL, sizeof *offset, PROT_READ, MAP_SHARED, file, 0);
    real_clock_gettime = dlsym(RTLD_NEXT, "clock_gettime");
    if (offset == MAP_FAILED || !real_clock_gettime) abort();
    close(file);
}

int clock_gettime(clockid_t clock, struct timespec *time) {
    /* Another library's constructor may run first. */
    if (!real_clock_gettime) load();
    int status = real_clock_gettime(clock, time);
    if (status == 0 && clock == CLOCK_REALTIME) time->tv_sec += *offset;
    return status;
}

// Counts the allocations of a holdfastd that was started with this library in LD_PRELOAD. For measurements only, on x86-64.
//
// mimalloc is linked statically and cannot be interposed, so its entry points are overwritten with jumps to functions that count
// and then call the C library. allocations.sh passes their offsets, and the file that all nodes add to.
#define _GNU_SOURCE
#include <fcntl.h>
#include <link.h>
#include <malloc.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

static struct {
    uint64_t allocations, bytes;
} *counts;

static void *allocate(size_t size, size_t alignment) {
    __atomic_fetch_add(&counts->allocations, 1, __ATOMIC_RELAXED);
    __atomic_fetch_add(&counts->bytes, size, __ATOMIC_RELAXED);
    return memalign(alignment, size);
}

static void *allocate_zeroed(size_t size, size_t alignment) {
    void *block = allocate(size, alignment);
    return block ? memset(block, 0, size) : NULL;
}

static void *allocate_bytes(size_t size) {
    return allocate(size, 16);
}

static void *allocate_zeroed_bytes(size_t size) {
    return allocate_zeroed(size, 16);
}

static void *allocate_words(size_t words) {
    return allocate_bytes(words * sizeof(size_t));
}

static void *allocate_zeroed_words(size_t words) {
    return allocate_zeroed_bytes(words * sizeof(size_t));
}

// The first object is the program.
static int find_program(struct dl_phdr_info *object, size_t size, void *base) {
    (void)size;
    *(uintptr_t *)base = object->dlpi_addr;
    return 1;
}

static void redirect(const char *offset_variable, void *target) {
    const char *offset = getenv(offset_variable);
    if (!offset) return; // The server's version of mimalloc lacks this function, or the linker has dropped it.
    uintptr_t address;
    dl_iterate_phdr(find_program, &address);
    address += strtoul(offset, NULL, 16);
    if (mprotect((void *)(address & ~4095UL), 8192, PROT_READ | PROT_WRITE | PROT_EXEC) != 0) abort();
    unsigned char jump[12] = {0x48, 0xb8, [10] = 0xff, 0xe0}; // mov rax, target; jmp rax
    memcpy(jump + 2, &target, sizeof target);
    memcpy((void *)address, jump, sizeof jump);
}

__attribute__((constructor)) static void start(void) {
    counts = mmap(NULL, sizeof *counts, PROT_READ | PROT_WRITE, MAP_SHARED, open(getenv("COUNTS_FILE"), O_RDWR), 0);
    if (counts == MAP_FAILED) abort();
    if (!getenv("mi_free")) abort(); // The server has no symbols.
    redirect("mi_malloc_aligned", allocate);
    redirect("mi_zalloc_aligned", allocate_zeroed);
    redirect("mi_malloc", allocate_bytes);
    redirect("mi_zalloc", allocate_zeroed_bytes);
    redirect("mi_wmalloc_small", allocate_words);
    redirect("mi_wzalloc_small", allocate_zeroed_words);
    redirect("mi_free", free);
    redirect("mi_free_small_nonnull", free);
}

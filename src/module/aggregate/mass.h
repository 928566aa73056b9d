/*
 * Mass: what two nodes average in an estimate (epoch.c). For each name it is a vector that fits into a
 * datagram.
 *
 * Averaged are (Jelasity, Montresor and Babaoglu 2005): `has`, which is 1 at a node that publishes the name and 0 at
 * all others; `sum`, its number; `square`, the number squared; and a histogram, for quantiles. What one side loses the
 * other gains, so all converge to the mean over all nodes. Then the mean of the numbers is sum / has, and their count
 * is has times the number of nodes, which membership knows.
 *
 * The cell of a number consists of its leading bits: sign, exponent and `resolution` bits of the mantissa. This needs
 * no logarithm, keeps the order, is the same on all machines, and one bit less merges pairs of cells exactly. It is a
 * sketch with a relative error like DDSketch (Masson, Rim and Lee 2019), with the same cells for all members. The
 * cell of a text is the text. If there are too many, the one with the smallest share is merged into `rest`, which
 * bounds the error of all others, as in Space-Saving (Metwally, Agrawal and El Abbadi 2005).
 *
 * Lowest, highest, the top list and the registers of the distinct count (HyperLogLog: Flajolet, Fusy, Gandouet and
 * Meunier 2007) are merged instead of averaged. It does no harm to merge the same values several times.
 */
#ifndef BR_MODULE_AGGREGATE_MASS_H
#define BR_MODULE_AGGREGATE_MASS_H

#include "codec/aggregate.h"

#define BR_MASS_TEXTS_MAX 24

/* What all but cells and tops take when written. */
#define BR_MASS_SIZE_MIN 320

struct br_mass_cell {
    double mass;
    int32_t index;
    uint8_t text_size;
    uint8_t text[BR_AGGREGATE_TEXT_MAX];
};

struct br_mass_top {
    double number;
    uint8_t node_size;
    uint8_t node[BRUIT_NAME_MAX];
};

struct br_mass {
    bool is_text;
    bool has_extrema;
    double has;
    double sum;
    double square;
    double rest;
    double min;
    double max;
    uint32_t cell_count;
    uint32_t top_count;
    uint8_t resolution;
    uint8_t registers[BR_AGGREGATE_REGISTERS];
    struct br_mass_cell cells[BR_AGGREGATE_CELLS_MAX]; /* ascending */
    struct br_mass_top tops[BR_AGGREGATE_TOPS_MAX];    /* largest first, equal ones by node */
};

/* The mass of a node that does not publish the name. */
void br_mass_clear(struct br_mass *m, bool is_text);
/* The mass of a node that publishes this value. */
void br_mass_begin_number(struct br_mass *m, struct bruit_bytes node, double number);
void br_mass_begin_text(struct br_mass *m, struct bruit_bytes text);

/* Does it hold anything that is not 0? */
bool br_mass_is_empty(const struct br_mass *m);

/* Takes over the mass in a message. */
void br_mass_read(struct br_mass *m, const struct br_aggregate_mass *wire);

/*
 * Writes it; `room` is what the mass may take, at least BR_MASS_SIZE_MIN + 6. Tops that do not fit are left out; cells
 * were made to fit by br_mass_fit().
 */
void br_mass_write(const struct br_mass *m, struct br_writer *w, size_t room);

/* Makes the histogram smaller, without losing mass: coarser cells for numbers, fewer ones for texts. */
void br_mass_fit(struct br_mass *m, size_t room);

/*
 * They asked with `theirs` (which becomes as coarse as ours): makes ours the mean of both as far as a message of `room`
 * can tell it, and fills `gift` with what they must add to theirs. Both must be texts, or both numbers.
 */
void br_mass_average(struct br_mass *mine, struct br_mass *theirs, struct br_mass *gift, size_t room);

/* Adds a gift that has arrived. */
void br_mass_add(struct br_mass *mine, struct br_mass *gift, size_t room);

/* ---- reading ---- */

/* Mean and variance of the numbers; `has` must be above 0. */
double br_mass_mean(const struct br_mass *m);
double br_mass_variance(const struct br_mass *m);
/* Within a cell in proportion; `error`: as far as the cell's further end. Needs a cell with mass. */
double br_mass_quantile(const struct br_mass *m, double q, double *error);
/* `error`: one standard deviation. */
double br_mass_distinct(const struct br_mass *m, double *error);

/* The cell of a number, and where it begins; the end is where the next begins. */
int32_t br_mass_index(double number, unsigned resolution);
double br_mass_cell_low(int32_t index, unsigned resolution);

#endif

/* Added to the linker's own script: leaves the tables for unwinding out of the program. */
SECTIONS { /DISCARD/ : { *(.eh_frame) } } INSERT AFTER .text;

/** What a line of an agent's log says about its gate. Only an opening names an epoch. */

const isAboutGate = (line: string): boolean => line.includes('"event":"gate"');

export const tellsOfOpening = (line: string): boolean => isAboutGate(line) && line.includes('"epoch":');

export const tellsOfShutting = (line: string): boolean => isAboutGate(line) && !tellsOfOpening(line);

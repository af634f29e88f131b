/** A member of an `IntrusiveList`. Only the list changes these fields. */
export interface ListLinks<T> {
  previous: T | undefined;
  next: T | undefined;
}

/**
 * A doubly linked list whose members carry their own links. Inserting or removing a member anywhere needs no allocation
 * and no search. A member can be in one list at a time.
 */
export class IntrusiveList<T extends ListLinks<T>> {
  // Only this class writes these fields.
  first: T | undefined;
  last: T | undefined;
  size = 0;

  add(member: T): void {
    this.insert(member, this.last);
  }

  /** Inserts a member behind `previous`, or else at the front. */
  insert(member: T, previous: T | undefined): void {
    const next = previous === undefined ? this.first : previous.next;
    member.previous = previous;
    member.next = next;

    if (previous === undefined) this.first = member;
    else previous.next = member;

    if (next === undefined) this.last = member;
    else next.previous = member;

    this.size += 1;
  }

  /** Removes a member, which has to be in this list. */
  remove(member: T): void {
    const { previous, next } = member;

    if (previous === undefined) this.first = next;
    else previous.next = next;

    if (next === undefined) this.last = previous;
    else next.previous = previous;

    member.previous = undefined;
    member.next = undefined;
    this.size -= 1;
  }

  /** Returns a snapshot of the members, which is safe to iterate while the list changes. */
  toArray(): T[] {
    const members: T[] = [];
    for (let member = this.first; member !== undefined; member = member.next) members.push(member);
    return members;
  }
}
